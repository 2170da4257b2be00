using System.Globalization;
using System.Text;
using Microsoft.Extensions.Logging;
using Mosaik.Quic.Connection;

namespace Mosaik.Quic.Driver.Files;

/// <summary>Creates one trace file per connection, in the format that qvis and other tools read (qlog 0.3, JSON text sequences).</summary>
internal sealed class QlogTraceFactory(string directory, ILogger logger)
{
    /// <summary>The maximum number of traced connections, which keeps a connection flood from filling the disk.</summary>
    public const int MaxFiles = 1000;

    private static int LastFileNumber;      // process-wide, because endpoints may share a directory

    private int _fileCount;

    /// <summary>Creates the trace factory of an endpoint; null if qlog is disabled.</summary>
    /// <exception cref="IOException">The directory cannot be created.</exception>
    public static QlogTraceFactory? CreateIfEnabled(QuicOptions options, ILogger logger)
    {
        if (options.QlogDirectory is not { } directory)
            return null;
        Directory.CreateDirectory(directory);
        return new QlogTraceFactory(directory, logger);
    }

    /// <summary>
    /// Begins the trace of a connection. Returns null if <see cref="MaxFiles"/> is reached, which is logged once, or if the file cannot be
    /// opened.
    /// </summary>
    public ConnectionTrace? CreateTrace(bool isClient)
    {
        if (_fileCount == MaxFiles)
        {
            Log.QlogLimitReached(logger, MaxFiles);
            _fileCount++;
        }
        if (_fileCount > MaxFiles)
            return null;
        _fileCount++;
        var role = isClient ? "client" : "server";
        var name = string.Create(
            CultureInfo.InvariantCulture, $"{Environment.ProcessId}-{Interlocked.Increment(ref LastFileNumber)}-{role}.sqlog");
        try
        {
            var path = Path.Combine(directory, name);
            var file = new QlogFile(new StreamWriter(path, append: false, new UTF8Encoding(false)), path, logger);
            file.Write(FormatHeader(role));
            return new QlogTrace(file.Write, file.Dispose);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Log.QlogUnavailable(logger, directory, e);
            return null;
        }
    }

    private static string FormatHeader(string role) =>
        """{"qlog_version":"0.3","qlog_format":"JSON-SEQ","title":"Mosaik.Quic","trace":{"common_fields":{"time_format":"relative","reference_time":0,"protocol_type":["QUIC"]},"vantage_point":{"type":"ROLE"}}}"""
            .Replace("ROLE", role, StringComparison.Ordinal);

    /// <summary>One connection's trace file. An I/O error stops the trace but does not affect the connection.</summary>
    internal sealed class QlogFile(TextWriter writer, string path, ILogger logger) : IDisposable
    {
        private const char RecordSeparator = '\x1e';

        private bool _isClosed;

        public void Write(string line)
        {
            if (_isClosed)
                return;
            try
            {
                writer.Write(RecordSeparator);
                writer.Write(line);
                writer.Write('\n');
            }
            catch (IOException e)
            {
                Close(e);
            }
        }

        public void Dispose() => Close(null);

        private void Close(IOException? error)
        {
            if (_isClosed)
                return;
            _isClosed = true;
            try
            {
                writer.Dispose();
            }
            catch (IOException e)
            {
                error ??= e;
            }
            if (error is not null)
                Log.QlogUnavailable(logger, path, error);
        }
    }
}
