using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Quic.Driver.Files;

namespace Mosaik.Quic.Tests.Driver;

/// <summary>Tests the file that SSLKEYLOGFILE names. No other test in this process uses the variable.</summary>
public sealed class KeyLogFileTests
{
    private const string Variable = "SSLKEYLOGFILE";

    private static readonly QuicOptions Options = new()
    {
        IdentitySeed = new byte[QuicOptions.KeyLength],
        AllowKeyLogFromEnvironment = true,
    };

    [Fact]
    public async Task Concurrent_writers_lose_and_interleave_no_lines()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "elsewhere each process needs its own file");
        const int Writers = 4;
        const int Lines = 500;
        var folder = Directory.CreateTempSubdirectory("mosaik-keys-");
        try
        {
            var path = Path.Combine(folder.FullName, "schlüssel");
            await File.WriteAllTextAsync(path, "from an earlier run\n");
            await Task.WhenAll(Enumerable.Range(0, Writers).Select(writer => Task.Run(() =>
            {
                // Reopen the file for each batch, as a separate process would.
                for (var i = 0; i < Lines; i += 10)
                {
                    var write = Sink(path, out var file)!; // the path is writable
                    using (file)
                    {
                        for (var line = i; line < i + 10; line++)
                            write($"CLIENT_RANDOM {writer} {line}");
                    }
                }
            })));
            var expected = Enumerable.Range(0, Writers)
                .SelectMany(static writer => Enumerable.Range(0, Lines).Select(line => $"CLIENT_RANDOM {writer} {line}"))
                .Append("from an earlier run");
            Assert.Equal(
                expected.Order(StringComparer.Ordinal), (await File.ReadAllLinesAsync(path)).Order(StringComparer.Ordinal));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Fact]
    public void Only_the_owner_may_read_a_new_file()
    {
        Assert.SkipUnless(OperatingSystem.IsLinux(), "a matter of the folder elsewhere");
        if (OperatingSystem.IsWindows())
            return; // for the analyzer
        var folder = Directory.CreateTempSubdirectory("mosaik-keys-");
        try
        {
            var path = Path.Combine(folder.FullName, "keys");
            Sink(path, out var file);
            file!.Dispose(); // the path is writable
            Assert.Equal(
                UnixFileMode.None,
                File.GetUnixFileMode(path) & ~(UnixFileMode.UserRead | UnixFileMode.UserWrite));
        }
        finally
        {
            folder.Delete(recursive: true);
        }
    }

    [Fact]
    public void A_file_that_cannot_be_opened_disables_key_logging()
    {
        Assert.Null(Sink(Path.Combine(Path.GetTempPath(), "no such folder", "keys"), out var file));
        Assert.Null(file);
    }

    private static Action<string>? Sink(string path, out KeyLogFile? file)
    {
        Environment.SetEnvironmentVariable(Variable, path);
        return KeyLogFile.CreateSink(Options, NullLogger.Instance, out file);
    }
}
