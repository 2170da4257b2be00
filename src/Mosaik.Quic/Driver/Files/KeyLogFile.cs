using System.Text;
using Microsoft.Extensions.Logging;
using Mosaik.Quic.Driver.Files.Linux;

namespace Mosaik.Quic.Driver.Files;

/// <summary>
/// Appends TLS key log lines to the file named by SSLKEYLOGFILE. On Linux, processes can share the file. Elsewhere .NET does not append
/// atomically, so each process needs its own file.
/// </summary>
internal sealed class KeyLogFile : IDisposable
{
    private const string EnvironmentVariable = "SSLKEYLOGFILE";

    private readonly Lock _lock = new();
    private readonly FileStream _file;

    private KeyLogFile(FileStream file) => _file = file;

    /// <summary>
    /// Returns a sink that writes to the options' callback, the file, or both; null if neither is configured. The caller must dispose
    /// <paramref name="file"/>.
    /// </summary>
    public static Action<string>? CreateSink(QuicOptions options, ILogger logger, out KeyLogFile? file)
    {
        file = options.AllowKeyLogFromEnvironment ? TryOpen(Environment.GetEnvironmentVariable(EnvironmentVariable), logger) : null;
        if (file is null)
            return options.KeyLog;
        Action<string> write = file.Write;
        return options.KeyLog + write;
    }

    public void Dispose()
    {
        lock (_lock)
            _file.Dispose();
    }

    private static KeyLogFile? TryOpen(string? path, ILogger logger)
    {
        if (string.IsNullOrEmpty(path))
            return null;
        try
        {
            return new KeyLogFile(Open(path));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException or NotSupportedException)
        {
            Log.KeyLogUnavailable(logger, path, e);
            return null;
        }
    }

    /// <summary>Opens the file without buffering, so that each line is appended with a single write.</summary>
    private static FileStream Open(string path) => OperatingSystem.IsLinux()
        ? new FileStream(LinuxFile.OpenToAppend(path), FileAccess.Write, bufferSize: 0)
        : new FileStream(path, FileMode.Append, FileAccess.Write, FileShare.ReadWrite, bufferSize: 0);

    private void Write(string line)
    {
        lock (_lock)
            _file.Write(Encoding.ASCII.GetBytes(line + "\n"));
    }
}
