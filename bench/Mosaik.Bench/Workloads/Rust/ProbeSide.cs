using System.Diagnostics;
using System.Globalization;
using System.Net.NetworkInformation;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Rust;

/// <summary>
/// One side of benchmark V1. The sample's value is the rate of the first commands, and its details are the results of all steps. A step
/// fails the round if a command, an entry or a message is missing.
/// </summary>
internal sealed class ProbeSide(bool isRust) : IWorkloadSide
{
    private const string RelayAddress = "127.0.0.1:3340";
    private const int CommandsPerBatch = 2000, MapEntries = 200_000, EntriesPerWrite = 20_000, MessageBytes = 64;

    // By default, both systems disconnect a consumer that is 1,024 messages behind.
    private const int MessagesPerBurst = 256, BurstsInFlight = 4;

    private static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(2), IdleWindow = TimeSpan.FromSeconds(8), FailoverTimeout = TimeSpan.FromSeconds(60);

    private readonly List<ProbeProcess> _processes = [];
    private readonly Dictionary<string, double> _figures = new(StringComparer.Ordinal);
    private long _commands, _messages;

    public string Name => isRust ? "rust-mosaik" : "mosaik";

    public bool IsEncrypted => true;

    // Rust nodes contact routers and name services, so they must not have a way out.
    public string? UnavailableReason => !File.Exists(RustNode) ? "set MOSAIK_RUST_NODE to a node of Rust mosaik 0.4"
        : NetworkInterface.GetAllNetworkInterfaces().Any(static i => i.NetworkInterfaceType != NetworkInterfaceType.Loopback && i.GetIPProperties().UnicastAddresses.Count > 0)
            ? "run it in a network namespace that has only a loopback interface, as bench/measure V1 does"
        : null;

    private static string RustNode => Environment.GetEnvironmentVariable("MOSAIK_RUST_NODE") ?? "";

    public async ValueTask StartAsync(RunPlan plan)
    {
        _commands = _messages = 0; // the runner starts the same side again for each round

        // A Rust node does not announce itself without a relay.
        if (isRust)
            await Launch(new(RustNode, ["relay", RelayAddress]), "relay ").Ready;
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var nodes = await StartNodesAsync();
        var members = nodes[..3];
        var opening = Task.WhenAll(members.Select(static node => node.RunAsync("open map m")));
        _figures["onlineSeconds"] = await TimeAsync(() => Task.WhenAll(members.Select(static node => node.RunAsync("join key"))));
        await opening;
        await Task.Delay(SettleTime);

        var leader = await FindLeaderAsync(members);
        var firstSeconds = await TimeAsync(() => ExecuteBatchAsync(leader));
        _figures["firstCommandRate"] = CommandsPerBatch / firstSeconds;
        await MeasureMapAsync(members, newcomer: nodes[3]);
        await MeasureCommandsAsync(await FindLeaderAsync(members), plan.Window);
        await MeasureCallsAsync(members[0], members[1], plan.Window);
        await MeasureStreamAsync(members[0], members[1], plan.Window);
        await MeasureIdleAsync(members);
        await MeasureFailoverAsync(members);
        return new Sample(CommandsPerBatch / firstSeconds, "1/s", IsHigherBetter: true, CommandsPerBatch, firstSeconds)
        {
            Details = new Dictionary<string, double>(_figures, StringComparer.Ordinal),
        };
    }

    public async ValueTask StopAsync()
    {
        await Task.WhenAll(_processes.Select(static process => process.DisposeAsync().AsTask()));
        _processes.Clear();
    }

    private static async Task<double> TimeAsync(Func<Task> action)
    {
        var start = Stopwatch.GetTimestamp();
        await action();
        return Stopwatch.GetElapsedTime(start).TotalSeconds;
    }

    private static async Task<ProbeProcess> FindLeaderAsync(ProbeProcess[] members)
    {
        foreach (var member in members)
        {
            if ((await member.QueryAsync("status", "status ")).SkipWhile(static word => word != "is_leader").ElementAt(1) == "true")
                return member;
        }

        throw new InvalidOperationException("The group has no leader.");
    }

    private static double GetResidentMiB(ProbeProcess node)
    {
        node.Process.Refresh();
        return node.Process.WorkingSet64 / (double)(1 << 20);
    }

    private static void Verify(string actual, long expected, string what)
    {
        if (long.Parse(actual, CultureInfo.InvariantCulture) != expected)
            throw new InvalidDataException($"The number of {what} is {actual} instead of {expected}.");
    }

    private ProbeProcess Launch(ProcessStartInfo info, string readyPrefix)
    {
        info.Environment["RELAY"] = $"http://{RelayAddress}/";
        info.Environment["LOG"] = "off";
        _processes.Add(new ProbeProcess(info, readyPrefix));
        return _processes[^1];
    }

    private async Task<ProbeProcess[]> StartNodesAsync()
    {
        var (nodes, seconds) = (new ProbeProcess[4], new double[4]);
        for (var i = 0; i < nodes.Length; i++)
        {
            var start = Stopwatch.GetTimestamp();
            nodes[i] = Launch(isRust ? new(RustNode, ["bench"]) : NodeProcess.DescribeProject("Mosaik.Bench.Probe", "bench"), "address ");
            await nodes[i].Ready;
            seconds[i] = Stopwatch.GetElapsedTime(start).TotalSeconds;
        }

        _figures["startSeconds"] = seconds.Average();
        var address = (await nodes[0].Ready).Split(' ', ',')[1];
        foreach (var node in nodes[1..])
            await node.RunAsync($"sync {address}");
        _figures["emptyMiB"] = nodes.Average(GetResidentMiB);
        return nodes;
    }

    /// <summary>Repeats a step for the given time, and returns the steps per second. Only Mosaik needs the warm-up, for its JIT compiler.</summary>
    private async Task<double> MeasureRateAsync(TimeSpan warmUp, TimeSpan window, Func<Task> step)
    {
        for (var start = Stopwatch.GetTimestamp(); !isRust && Stopwatch.GetElapsedTime(start) < warmUp;)
            await step();
        var (watch, steps) = (Stopwatch.StartNew(), 0);
        for (; watch.Elapsed < window; steps++)
            await step();
        return steps / watch.Elapsed.TotalSeconds;
    }

    private Task ExecuteBatchAsync(ProbeProcess leader)
    {
        _commands += CommandsPerBatch;
        return leader.RunAsync($"load {CommandsPerBatch}");
    }

    private async Task MeasureMapAsync(ProbeProcess[] members, ProbeProcess newcomer)
    {
        for (var first = 0; first < MapEntries; first += EntriesPerWrite)
            await members[0].RunAsync($"fill m {EntriesPerWrite} {first}");
        _figures["copySeconds"] = await TimeAsync(() => newcomer.RunAsync("open map m"));
        _figures["mapMiB"] = members.Average(GetResidentMiB);
        Verify((await newcomer.QueryAsync("dump m", "dump m "))[3], MapEntries, "copied entries");
    }

    private async Task MeasureCommandsAsync(ProbeProcess leader, TimeSpan window)
    {
        _figures["commandRate"] = CommandsPerBatch * await MeasureRateAsync(TimeSpan.FromSeconds(7), window, () => ExecuteBatchAsync(leader));
        Verify((await leader.QueryAsync("query strong", "value "))[1], _commands, "applied commands");
    }

    private async Task MeasureCallsAsync(ProbeProcess caller, ProbeProcess handler, TimeSpan window)
    {
        await handler.RunAsync("serve f");
        await caller.RunAsync("handlers f 1");
        if (!isRust)
            await CallAsync(TimeSpan.FromSeconds(3), callers: 64);
        _figures["callRate64"] = await CallAsync(window, callers: 64);
        _figures["callRate1"] = await CallAsync(window, callers: 1);

        async Task<double> CallAsync(TimeSpan duration, int callers) =>
            await caller.QueryAsync($"calls f {duration.TotalSeconds} {callers} {MessageBytes}", "called ") is [_, "count", _, "failed", "0", "rate", var rate, ..]
                ? double.Parse(rate, CultureInfo.InvariantCulture)
                : throw new InvalidDataException("Some calls have failed.");
    }

    private async Task MeasureStreamAsync(ProbeProcess producer, ProbeProcess consumer, TimeSpan window)
    {
        consumer.Send($"consume s {MessagesPerBurst}");
        await producer.RunAsync("produce s");
        var inFlight = new Queue<Task>();
        _figures["messageRate"] = MessagesPerBurst * await MeasureRateAsync(TimeSpan.FromSeconds(2), window, () =>
        {
            _messages += MessagesPerBurst;
            inFlight.Enqueue(consumer.ExpectAsync($"got s #{_messages} "));
            producer.Send($"burst s {MessagesPerBurst} {MessageBytes}");
            return inFlight.Count == BurstsInFlight ? inFlight.Dequeue() : Task.CompletedTask;
        });
        await Task.WhenAll(inFlight);
    }

    private async Task MeasureIdleAsync(ProbeProcess[] members)
    {
        await Task.Delay(SettleTime);
        var before = GetCpuSeconds();
        var seconds = await TimeAsync(static () => Task.Delay(IdleWindow));
        _figures["idlePercent"] = 100 * (GetCpuSeconds() - before) / seconds;

        double GetCpuSeconds() => members.Average(static member => member.Process.TotalProcessorTime.TotalSeconds);
    }

    private async Task MeasureFailoverAsync(ProbeProcess[] members)
    {
        var leader = await FindLeaderAsync(members);
        var follower = members.First(member => member != leader);
        var watch = Stopwatch.StartNew();
        leader.Process.Kill();
        await leader.Process.WaitForExitAsync();
        while (await follower.TryRunAsync("load 1") is { } failure)
        {
            if (watch.Elapsed > FailoverTimeout)
                throw new TimeoutException($"The group has not recovered from the loss of its leader: {failure}");
            await Task.Delay(TimeSpan.FromMilliseconds(10));
        }

        _figures["failoverSeconds"] = watch.Elapsed.TotalSeconds;
    }
}
