using System.Diagnostics;
using System.Globalization;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Storage.Protocol;

namespace Mosaik.Bench.Workloads.Restarts;

/// <summary>Three processes of <see cref="OrdersReplica"/>, and their data directories.</summary>
internal sealed class OrdersCluster(IReadOnlyList<string>? addresses = null) : IAsyncDisposable
{
    private const double MiB = 1 << 20;

    private readonly IReadOnlyList<string> _addresses = addresses ?? [.. ClusterSide.FreeAddresses(3)];
    private readonly NodeProcess?[] _nodes = new NodeProcess?[3];
    private readonly DiskFolder[] _folders = [new(), new(), new()];

    /// <summary>Starts replicas that are not running, and waits until they are ready.</summary>
    public Task StartAsync(params int[] replicas) => Task.WhenAll(replicas.Select(replica =>
        (_nodes[replica] = NodeProcess.Launch(OrdersReplica.Role, core: null))
        .StartAsync(new NodeStart(_addresses[replica], string.Join(' ', _addresses), 0, 0) { DataDirectory = _folders[replica].Path })));

    public Task<MeasureResult> SendAsync(int replica, string request) =>
        _nodes[replica]!.MeasureAsync(new MeasureRequest(0, 1, 0) { Variant = request }); // the replica is running

    /// <summary>Stops a replica gracefully, and waits until its process has exited.</summary>
    public async Task StopAsync(int replica)
    {
        await SendAsync(replica, "stop");
        await Interlocked.Exchange(ref _nodes[replica], null)!.DisposeAsync(); // the replica was running
    }

    public async Task KillAsync(params int[] replicas)
    {
        List<NodeProcess> nodes = [.. replicas.Select(replica => Interlocked.Exchange(ref _nodes[replica], null)).OfType<NodeProcess>()];
        nodes.ForEach(static node => node.Kill());
        foreach (var node in nodes)
        {
            await node.Process.WaitForExitAsync();
            await node.DisposeAsync();
        }
    }

    public void Erase(int replica)
    {
        _folders[replica].Dispose();
        _folders[replica] = new();
    }

    /// <summary>Returns a cluster with copies of the directories. No replica may be running.</summary>
    public async Task<OrdersCluster> CopyAsync()
    {
        var copy = new OrdersCluster(_addresses);
        foreach (var (source, target) in _folders.Zip(copy._folders))
        {
            // Snapshots never change, so hard links spare the disk most of the copy.
            await RunAsync("cp", "--archive", "--link", $"{source.Path}/.", target.Path);
            foreach (var file in Directory.GetFiles(target.Path, "*", SearchOption.AllDirectories).Where(static file => !JournalFiles.IsSnapshot(Path.GetFileName(file))))
            {
                File.Delete(file);
                File.Copy(Path.Combine(source.Path, Path.GetRelativePath(target.Path, file)), file);
            }
        }

        await RunAsync("sync", "--file-system", copy._folders[0].Path);
        return copy;
    }

    /// <summary>Returns the sizes of the newest snapshot of a replica that is not running, and of the log that its start will replay.</summary>
    public (double SnapshotMiB, double LogMiB) MeasureFiles(int replica)
    {
        var files = new DirectoryInfo(_folders[replica].Path).GetFiles("*", SearchOption.AllDirectories);
        var snapshot = files.Where(static file => JournalFiles.IsSnapshot(file.Name)).OrderBy(static file => file.Name, StringComparer.Ordinal).Last();
        var firstBatch = ulong.Parse(Path.GetFileNameWithoutExtension(snapshot.Name), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture);
        return (snapshot.Length / MiB, files.Where(static file => JournalFiles.IsSegment(file.Name)).Sum(CountLogBytes) / MiB);

        // The unused part of a segment consists of zeros.
        long CountLogBytes(FileInfo segment)
        {
            var bytes = File.ReadAllBytes(segment.FullName);
            return SegmentHeader.TryRead(bytes.AsSpan(0, JournalBlock.Size), out var header) && header.FirstBatch >= firstBatch
                ? bytes.AsSpan().LastIndexOfAnyExcept((byte)0) + 1
                : 0;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await KillAsync(0, 1, 2);
        Array.ForEach(_folders, static folder => folder.Dispose());
    }

    private static async Task RunAsync(string program, params string[] arguments)
    {
        using var process = Process.Start(program, arguments);
        await process.WaitForExitAsync();
        if (process.ExitCode != 0)
            throw new InvalidOperationException($"'{program} {string.Join(' ', arguments)}' has failed.");
    }
}
