using System.Diagnostics;
using System.Formats.Tar;
using System.IO.Compression;
using System.Text;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;

namespace Mosaik.Hosting.Tests.Frozen;

/// <summary>Writes the samples of a release. <c>eng/freeze</c> compiles this directory against that release, with <see cref="RunAsync"/> as its entry point.</summary>
internal static class Freezer
{
    private const string Written = "written";

    // Fewer than the eight jobs of the first round fit, so the others stay in the outbox.
    private const long ParcelBytes = 1024;

    /// <param name="arguments">The output directory, the CLI's assembly and the forms. A child process gets <c>--write</c>, its directory and its form.</param>
    public static async Task RunAsync(string[] arguments)
    {
        if (arguments is ["--write", var directory, var ownForm])
        {
            await WriteAsync(directory, ownForm, async lines =>
            {
                await Console.Out.WriteLineAsync(string.Join('\n', [.. lines, Written]));
                await Console.In.ReadLineAsync();
            });
            return;
        }

        var (output, cli) = (Directory.CreateDirectory(arguments[0]).FullName, new CliFreezer(arguments[1]));
        foreach (var form in arguments is [_, _, _, ..] ? arguments[2..] : [.. SampleProgram.Forms, .. CliFreezer.Forms])
        {
            foreach (var isKilled in (bool[])[false, true])
            {
                var (root, path) = (Directory.CreateTempSubdirectory("mosaik-freeze-").FullName, Path.Combine(output, $"{form}.{(isKilled ? "killed" : "stopped")}"));
                var isFromCli = form.StartsWith(FrozenSample.CliPrefix, StringComparison.Ordinal);
                var lines = isFromCli ? await cli.WriteAsync(root, form, isKilled) : await WriteInChildAsync(root, form, isKilled);
                var archive = Pack(root);
                if (!isFromCli)
                    await VerifyAsync(root, form, lines);

                // A sample is never written again.
                await using (var file = new FileStream(path + FrozenSample.Extension, FileMode.CreateNew))
                    await file.WriteAsync(archive);
                await File.WriteAllLinesAsync(path + ".txt", lines);
                Directory.Delete(root, recursive: true);
                Console.WriteLine($"{path}: {lines.Length} lines, {archive.Length} bytes");
            }
        }
    }

    /// <summary>Runs the program twice. The first run leaves snapshots, and the second one a log after them, on disk and in the backup.</summary>
    /// <param name="root">The program's directory.</param>
    /// <param name="form">The start form.</param>
    /// <param name="beforeStop">Receives the expected content while the second run is still up.</param>
    public static async Task WriteAsync(string root, string form, Func<string[], Task> beforeStop)
    {
        var (writer, clock) = (new ContentWriter([]), new SampleClock(SampleClock.WrittenAt));

        // By default, a snapshot needs 16 MiB of writes.
        var disk = new DiskOverrides { Limits = new JournalLimits { SnapshotAfterBytes = 1 } };
        await using (var program = new SampleProgram(root) { Clock = clock, ParcelBytes = ParcelBytes, Adjust = options => options with { Disk = disk } })
        {
            await writer.WriteAsync((await program.StartAsync(form))[0], round: 1);
            await BusyMachine.UntilAsync(() => FindGroups(root).All(static group => Directory.GetFiles(group, "*.state").Length > 0));
        }

        var backup = SampleProgram.FormsWithBackup.Contains(form) ? SampleProgram.PrepareBackup(root, "backup") : null;
        await using (var program = new SampleProgram(root) { Clock = clock, ParcelBytes = ParcelBytes, Adjust = options => options with { Backup = backup } })
        {
            var nodes = await program.StartAsync(form);
            if (backup is not null)
                await BusyMachine.UntilAsync(() => CountBackedUpGroups(root) == FindGroups(root).Select(Path.GetFileName).Distinct().Count());
            await writer.WriteAsync(nodes[0], round: 2);
            if (nodes[0].Parcels.GetStatistics().ConsumerGroups.Sum(static group => group.Waiting) >= 8)
                throw new InvalidOperationException("The queue has accepted the jobs that must stay in the outbox. Lower ParcelBytes.");
            await beforeStop(writer.Lines);
        }
    }

    private static async Task<string[]> WriteInChildAsync(string root, string form, bool isKilled)
    {
        using var child = Process.Start(new ProcessStartInfo("dotnet", [typeof(Freezer).Assembly.Location, "--write", root, form])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
        })!; // a new process was requested
        List<string> lines = [];
        while ((await child.StandardOutput.ReadLineAsync() ?? throw new InvalidOperationException($"The form {form} has failed.")) is var line && line != Written)
            lines.Add(line);
        await EndAsync(child, isKilled, child.StandardInput.Close);
        return [.. lines];
    }

    /// <summary>Sends SIGKILL, or stops the process gracefully.</summary>
    public static async Task EndAsync(Process process, bool isKilled, Action stop)
    {
        if (isKilled)
        {
            // An Available group acknowledges up to 20 ms before it flushes, and has no signal for the flush. After a second, a journal would be idle.
            await Task.Delay(300);
            process.Kill();
        }
        else
        {
            stop();
        }

        await process.WaitForExitAsync();
        if (!isKilled && process.ExitCode != 0)
            throw new InvalidOperationException($"The process has stopped with the exit code {process.ExitCode}.");
    }

    /// <summary>Proves that the release itself reads the expected content, so that a later failure is not a fault of the sample.</summary>
    private static async Task VerifyAsync(string root, string form, string[] expected)
    {
        await using var program = new SampleProgram(root);
        var actual = await ContentReader.ReadAsync((await program.StartAsync(form))[0]);
        string[] differences = [.. expected.Except(actual).Select(static line => $"- {line}"), .. actual.Except(expected).Select(static line => $"+ {line}")];
        if (!actual.SequenceEqual(expected))
            throw new InvalidOperationException(string.Join('\n', [$"The release reads other content, or another order, in {root}.", .. differences]));
    }

    private static IEnumerable<string> FindGroups(string root) =>
        Directory.GetDirectories(root, "groups", SearchOption.AllDirectories).SelectMany(Directory.GetDirectories);

    private static int CountBackedUpGroups(string root) => Path.Combine(root, "backup", "index") is var index && Directory.Exists(index)
        ? Directory.GetDirectories(index).Count(static group => Directory.GetFiles(group, "state-*", SearchOption.AllDirectories).Length > 0)
        : 0;

    /// <summary>Archives the files without their owners and times, and refuses a file that describes this machine.</summary>
    private static byte[] Pack(string root)
    {
        // A shorter host name also occurs by chance.
        string[] secrets = [Path.GetFileName(root), .. Environment.MachineName.Length >= 5 ? [Environment.MachineName] : Array.Empty<string>()];
        using var archive = new MemoryStream();
        using (var tar = new TarWriter(archive))
        {
            foreach (var file in Directory.GetFiles(root, "*", SearchOption.AllDirectories).Order(StringComparer.Ordinal))
            {
                var (name, bytes) = (Path.GetRelativePath(root, file), File.ReadAllBytes(file));
                if (name.StartsWith("rendezvous", StringComparison.Ordinal))
                    continue;
                if (Array.Find(secrets, secret => bytes.AsSpan().IndexOf(Encoding.UTF8.GetBytes(secret)) >= 0) is { } found)
                    throw new InvalidOperationException($"{file} contains \"{found}\", which describes this machine.");
                tar.WriteEntry(new GnuTarEntry(TarEntryType.RegularFile, name)
                {
                    DataStream = new MemoryStream(bytes),
                    ModificationTime = SampleClock.WrittenAt,
                    Mode = UnixFileMode.UserRead | UnixFileMode.UserWrite,
                });
            }
        }

        var compressed = new byte[1 << 20];
        return BrotliEncoder.TryCompress(archive.ToArray(), compressed, out var length, quality: 9, window: 24)
            ? compressed[..length]
            : throw new InvalidOperationException($"The sample in {root} is too large for the repository.");
    }
}
