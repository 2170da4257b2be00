using System.Diagnostics;
using System.Globalization;

namespace Mosaik.EndToEnd.Tests.Tables;

/// <summary>Processes with a heap of 384 MiB, as in a container of 512 MiB, are filled until they refuse writes.</summary>
[Slow]
public sealed class CapacityTests(ITestOutputHelper output) : IAsyncDisposable
{
    private const string Mixture = "table,map,queue";
    private const int ArrayHeaderBytes = 24;

    private static readonly string[] Kinds = ["table", "map", "set", "vec", "priority", "queue"];

    private readonly DirectoryInfo _data = Directory.CreateTempSubdirectory("mosaik-capacity");
    private readonly int _port = FreePorts.Udp(4);
    private readonly List<ToolProcess> _all = [];
    private bool _isShort;

    public static MatrixTheoryData<string, bool> Drills => new([.. Kinds, Mixture], [false, true]);

    public static MatrixTheoryData<string, int> Sizes => new(Kinds, [10, 100, 1000, 20_000, 1_048_000]);

    private int HeapBytes { get; set; } = 384 << 20;

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _all)
            await process.DisposeAsync();
        _data.Delete(recursive: true);
    }

    /// <summary>The short form has a third of the heap, and replaces a replica only together with the crash.</summary>
    [Fact]
    public Task A_full_cluster_survives_a_replacement_and_a_crash()
    {
        _isShort = true;
        HeapBytes = 128 << 20;
        return DrillAsync("table", isServerGc: true, valueBytes: 20_000);
    }

    [Theory(Explicit = true)]
    [MemberData(nameof(Drills))]
    public Task Every_type_survives_with_both_collectors(string kinds, bool isServerGc) => DrillAsync(kinds, isServerGc, valueBytes: 20_000);

    [Fact(Explicit = true)]
    public async Task A_small_heap_survives_sustained_overwrites_below_the_quota()
    {
        HeapBytes = 96 << 20;
        var replicas = Enumerable.Range(0, 3).Select(index => StartStoredReplica(index, "table", isServerGc: true, valueBytes: 20_000)).ToArray();
        await HoldAsync(replicas, 0);
        foreach (var writer in replicas)
            await HoldAsync(replicas, await AskAsync(writer, "overwrite"));
        AssertNoOutOfMemory();
    }

    [Theory(Explicit = true)]
    [MemberData(nameof(Sizes))]
    public async Task Accounting_is_within_a_quarter_of_the_heap(string kind, int valueBytes)
    {
        var replica = Start(isServerGc: false, $"--Capacity={kind}", $"--ValueBytes={valueBytes}", "--Mosaik:Replicas=1", $"--Mosaik:Listen=127.0.0.1:{_port}");
        var (empty, count) = (await AskAsync(replica, "heap"), await AskAsync(replica, "fill"));
        Assert.Equal(count, await AskAsync(replica, "scan"));
        var (heap, used) = (await AskAsync(replica, "heap") - empty, await AskAsync(replica, "used"));
        output.WriteLine($"{kind}, {valueBytes} B: {count} items, {(count * valueBytes) >> 20} MiB of values, {used >> 20} MiB accounted, {heap >> 20} MiB of heap");

        // The smallest rows have no array of their own. The quota still counts the header of such an array.
        var savedBytes = kind == "table" && valueBytes == 10 ? count * ArrayHeaderBytes : 0;
        Assert.InRange((double)used / (heap + savedBytes), 0.75, 1.25);
    }

    private static async Task<long> AskAsync(ToolProcess replica, string question)
    {
        var lines = replica.Output.Count('\n');
        await replica.WriteLineAsync(question);
        await replica.OutputAsync(text => text.Count('\n') > lines, $"the answer to {question}");
        return long.Parse(replica.Output.Split('\n')[lines], CultureInfo.InvariantCulture);
    }

    private static async Task UntilAsync(ToolProcess replica, string question, Predicate<long> isDone)
    {
        for (var end = DateTime.UtcNow + BusyMachine.Timeout; await AskAsync(replica, question) is var answer && !isDone(answer); await Task.Delay(250))
            Assert.True(DateTime.UtcNow < end, $"The answer to {question} is still {answer}.\n{replica.Errors}");
    }

    private static Task HoldAsync(ToolProcess[] replicas, long count) => Task.WhenAll(replicas.Select(replica => UntilAsync(replica, "scan", found => found == count)));

    private static Task<int[]> KillAsync(params ToolProcess[] replicas)
    {
        Array.ForEach(replicas, static replica => replica.Kill());
        return Task.WhenAll(replicas.Select(static replica => replica.ExitAsync()));
    }

    private async Task DrillAsync(string kinds, bool isServerGc, int valueBytes)
    {
        ToolProcess[] replicas = [StartReplica(0), StartReplica(1), StartReplica(2)];
        await HoldAsync(replicas, 0);
        var full = await AskAsync(replicas[0], "fill");
        Assert.InRange(100 * full * valueBytes / HeapBytes, _isShort ? 25 : kinds == "queue" ? 45 : 52, 70);
        await HoldAsync(replicas, full);

        if (!_isShort)
        {
            await KillAsync(replicas[2]);
            await HoldAsync([replicas[2] = StartReplica(3)], full);
        }

        await KillAsync(replicas);
        var killedAt = Stopwatch.GetTimestamp();
        await HoldAsync(replicas = [StartReplica(0), StartReplica(1), StartReplica(3)], full);
        output.WriteLine($"{kinds}: {(full * valueBytes) >> 20} MiB of values, restarted and scanned in {Stopwatch.GetElapsedTime(killedAt).TotalSeconds:f1} s");

        var (removed, added) = (await AskAsync(replicas[1], "halve"), 0L);
        await UntilAsync(replicas[1], "fill", count => (added += count) > full / 4);
        await HoldAsync(replicas, full - removed + added);
        AssertNoOutOfMemory();

        ToolProcess StartReplica(int index) => StartStoredReplica(index, kinds, isServerGc, valueBytes);
    }

    private void AssertNoOutOfMemory() =>
        Assert.All(_all, static process => Assert.False(process.Errors.Contains(nameof(OutOfMemoryException), StringComparison.Ordinal), process.Errors));

    // The long election timeout keeps a busy machine from causing writes whose outcome is unknown.
    private ToolProcess StartStoredReplica(int index, string kinds, bool isServerGc, int valueBytes) => Start(
        isServerGc, $"--Capacity={kinds}", $"--ValueBytes={valueBytes}", "--Mosaik:Replicas=3", "--Mosaik:ElectionTimeout=00:00:10",
        $"--Mosaik:Listen=127.0.0.1:{_port + index}", $"--Mosaik:Peers=dns:127.0.0.1:{_port},dns:127.0.0.1:{_port + 1}",
        $"--FirstId={index * 100_000_000}", $"--Mosaik:DataDirectory={Path.Combine(_data.FullName, $"{index}")}");

    private ToolProcess Start(bool isServerGc, params string[] settings)
    {
        var environment = new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = $"{HeapBytes:x}", ["DOTNET_gcServer"] = isServerGc ? "1" : "0" };
        if (_isShort)
            environment["DOTNET_TC_CallCountThreshold"] = "4000"; // in a short run, optimizing lukewarm methods costs more than it saves
        _all.Add(ToolProcess.Sample(environment, "Mosaik.EndToEnd.Worker", settings));
        return _all[^1];
    }
}
