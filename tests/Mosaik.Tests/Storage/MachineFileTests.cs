using System.IO.Compression;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;

namespace Mosaik.Tests.Storage;

/// <summary>The machine directory in the operating system's file system, with its locks.</summary>
public sealed class MachineFileTests : IDisposable
{
    private const string Name = "notes";

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory();

    private NetworkOptions Options => new()
    {
        Reach = Reach.ThisMachine,
        RendezvousLocation = Path.Combine(_root.FullName, "nodes"),
        LoggerFactory = NullLoggerFactory.Instance,
    };

    public void Dispose() => _root.Delete(recursive: true);

    [Fact, Slow]
    public async Task The_lock_passes_to_the_next_node_and_prevents_a_reset()
    {
        var directories = new MachineDirectory(Options.MachineLocation, simulatedRoot: null, NetworkId.From(Name));
        await WriteAsync();
        if (Environment.GetEnvironmentVariable("MOSAIK_RECORD_MACHINE") is { } archive)
            await ZipFile.CreateFromDirectoryAsync(Options.MachineLocation, archive);
        await using (var node = await Network.StartAsync(Name, Options))
        {
            Assert.Equal(["first", "second"], await ReadAsync(node));
            Assert.StartsWith($"process {Environment.ProcessId} ", directories.Delete(), StringComparison.Ordinal);
        }

        var path = directories.GetPath(Assert.Single(directories.List()));
        Assert.True(OperatingSystem.IsWindows() || File.GetUnixFileMode(path) == (UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute));
        Assert.Null(directories.Delete());
        Assert.Empty(directories.List());
    }

    [Fact, Slow]
    public async Task A_directory_of_the_first_version_is_opened()
    {
        await (await Network.StartAsync(Name, Options)).DisposeAsync(); // creates the private parent directory
        await ZipFile.ExtractToDirectoryAsync(Repository.Vectors("machine-format-1.zip"), Options.MachineLocation);
        await using var node = await Network.StartAsync(Name, Options);
        Assert.Equal(["first", "second"], await ReadAsync(node));
    }

    private static async Task<string[]> ReadAsync(Network node)
    {
        var notes = node.Collections.Vec<string>(Name);
        await notes.When.Online().WaitAsync(BusyMachine.Timeout);
        return [.. notes];
    }

    private async Task WriteAsync()
    {
        await using var second = await Network.StartAsync(Name, Options);
        await using (var first = await Network.StartAsync(Name, Options))
        {
            await first.Collections.Vec<string>(Name).PushBackAsync("first");
            Assert.Equal(["first"], await ReadAsync(second));
        }

        await second.Collections.Vec<string>(Name).PushBackAsync("second");
    }
}
