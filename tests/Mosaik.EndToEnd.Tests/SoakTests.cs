using System.Diagnostics;
using System.Globalization;
using System.Net;
using Mosaik.Functions;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary>
/// Three real processes serve a steady load and clients that come and go, until their logs have been compacted many times. Their live heaps
/// must level off. eng/scenarios/soak runs this test.
/// </summary>
public sealed class SoakTests : IAsyncDisposable
{
    private const string Key = "a key that only the soak has";
    private const int Compactions = 5, Identities = 80;
    private const long AllowedGrowth = 512 << 10;

    private static readonly TimeSpan Phase = TimeSpan.FromMinutes(10);

    private readonly int _port = FreePorts.Udp(3);
    private readonly DirectoryInfo _volumes = Directory.CreateTempSubdirectory("mosaik-soak-");
    private readonly List<ToolProcess> _replicas = [];
    private readonly HashSet<string> _snapshots = new(StringComparer.Ordinal);
    private int _clients;

    // A node remembers thousands of departed peers, so new identities would grow its heap for hours. `eng/soak departures` checks what they leave behind.
    private readonly SecretKey[] _identities = [.. Enumerable.Range(0, Identities).Select(static _ => SecretKey.Generate())];

    private string[] Peers => [.. Enumerable.Range(1, 3).Select(replica => $"dns:127.0.0.1:{_port + replica}")];

    public async ValueTask DisposeAsync()
    {
        foreach (var replica in _replicas)
            await replica.DisposeAsync();
        _volumes.Delete(recursive: true);
    }

    [Fact(Explicit = true)]
    public async Task The_live_heap_levels_off()
    {
        _replicas.AddRange(Enumerable.Range(1, 3).Select(Start));

        await RunPhaseAsync(); // fills the logs, and lets each identity visit once
        var earlier = await RunPhaseAsync();
        var later = await RunPhaseAsync();
        Assert.All(earlier.Zip(later), static heaps => Assert.InRange(heaps.Second, 1, heaps.First + AllowedGrowth));
    }

    // With this heap limit, the log that a node retains in memory reaches its bound of 16 MiB in the first phase.
    private ToolProcess Start(int replica) => ToolProcess.Sample(
        new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "0x10000000" },
        "Mosaik.EndToEnd.Worker",
        "Soak=true", $"Mosaik:Name=web-{replica}", $"Mosaik:Key={Key}", "Mosaik:Replicas=3", $"Mosaik:Listen=127.0.0.1:{_port + replica}",
        $"Mosaik:Peers={string.Join(',', Peers)}", $"Mosaik:DataDirectory={Path.Combine(_volumes.FullName, $"{replica}")}", "Mosaik:Allow=TemporaryDirectory");

    /// <summary>Continues until each group has been compacted often enough on each replica. Returns the smallest heap of each replica.</summary>
    private async Task<long[]> RunPhaseAsync()
    {
        var (earlierSnapshots, clock) = (_snapshots.ToHashSet(StringComparer.Ordinal), Stopwatch.StartNew());
        long[] smallest = [long.MaxValue, long.MaxValue, long.MaxValue];
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(10));
        while (await timer.WaitForNextTickAsync() && (clock.Elapsed < Phase || CountCompactions() < Compactions))
        {
            Assert.True(clock.Elapsed < 6 * Phase, $"The logs were compacted only {CountCompactions()} times.");
            await Task.WhenAll(VisitAsync(crashes: false), VisitAsync(crashes: true));
            var figures = await Task.WhenAll(_replicas.Select(MeasureAsync));
            smallest = [.. smallest.Zip(figures, static (heap, now) => Math.Min(heap, now.Heap))];
            _snapshots.UnionWith(Directory.EnumerateFiles(_volumes.FullName, "*.state", SearchOption.AllDirectories));
            TestContext.Current.TestOutputHelper?.WriteLine(
                $"{clock.Elapsed:mm\\:ss}: {figures.Sum(static now => now.Operations)} transactions, {_clients} clients, {CountCompactions()} compactions, "
                + $"live heaps of {string.Join(", ", figures.Select(static now => now.Heap >> 10))} KiB");
        }

        return smallest;

        int CountCompactions() => _snapshots.GroupBy(Path.GetDirectoryName).Select(files => files.Except(earlierSnapshots).Count()).DefaultIfEmpty().Min();
    }

    private static async Task<(long Operations, long Heap)> MeasureAsync(ToolProcess replica)
    {
        var answered = replica.Lines + 1;
        await replica.WriteLineAsync("measure");
        await replica.LinesAsync(answered);
        var numbers = Array.ConvertAll(replica.Output.TrimEnd().Split('\n')[^1].Split(' '), static text => long.Parse(text, CultureInfo.InvariantCulture));
        return (numbers[0], numbers[1]);
    }

    /// <summary>Starts a node that uses a queue, a function, a cache and a broadcast, and then leaves or crashes.</summary>
    private async Task VisitAsync(bool crashes)
    {
        var identity = Interlocked.Increment(ref _clients) % Identities;
        await using var client = await Network.StartAsync("soak", NetworkOptions.SafeDefaults with
        {
            Name = $"client-{identity}",
            SecretKey = _identities[identity],
            Key = Key,
            Peers = Peers,
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
            LoggerFactory = Microsoft.Extensions.Logging.Abstractions.NullLoggerFactory.Instance,
        });
        _ = client.Collections.Cache<long, string>("pages", new() { MaxBytes = 256 << 10 });
        _ = client.Streams.Broadcast<long>("news");
        await client.Jobs.WorkQueue<string>("mail", new() { Role = GroupRole.Client, WriteTimeout = BusyMachine.Timeout }).EnqueueAsync("hello");
        Assert.Equal(42, await client.Functions.Caller(new FunctionDefinition<int, int>("double"), new() { Timeout = BusyMachine.Timeout }).CallAsync(21));
        if (crashes)
            client.Abort();
    }
}
