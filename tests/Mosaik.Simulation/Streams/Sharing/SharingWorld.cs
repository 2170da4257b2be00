using System.Globalization;
using System.Text.RegularExpressions;
using Mosaik.Discovery;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;
using Mosaik.Simulation.Groups;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams.Sharing;

/// <summary>One run of <see cref="SharingWorldKind"/>: rounds of events under load. After each round, the world settles and is checked.</summary>
internal sealed partial class SharingWorld(ulong seed, RunOptions options) : NodeWorld(seed, options)
{
    public static readonly StreamId Stream = "readings";

    private readonly List<Host> _allHosts = [];
    private readonly List<Host> _hosts = []; // those that run and are not stopping, without the dashboard's
    private readonly List<Member> _allMembers = [];
    private readonly List<Task> _background = []; // the stops and faults that must end before the world settles
    private Host? _dashboard;
    private int _hostCount;

    public List<Subscription> Subscriptions { get; } = [];

    /// <summary>All producers that have ever run, by index.</summary>
    public List<Source> Sources { get; } = [];

    /// <summary>Whether no fault has occurred since the world last settled.</summary>
    public bool IsCalm { get; private set; } = true;

    /// <summary>Whether a producer has started since the world last settled.</summary>
    public bool HasNewSource { get; private set; }

    public bool IsLoaded { get; private set; }

    public bool HasThrowingHandlers { get; private set; }

    [GeneratedRegex(@"has given up (?<count>\d+) messages, because", RegexOptions.ExplicitCapture, matchTimeoutMilliseconds: -1)]
    private static partial Regex LossWarning { get; }

    private SimulationRandom Random => field ??= RandomOf("plan");

    private SimulationRandom Formats => field ??= RandomOf("formats");

    private List<Source> LiveSources => Sources.FindAll(static source => source.IsLive);

    public override void OnError(string node, string message, Exception? exception)
    {
        if ((exception is MosaikTimeoutException ? exception.InnerException : exception) is not Member.HandlerException)
            base.OnError(node, message, exception);
    }

    public override void OnWarning(string node, Func<string> format)
    {
        if (LossWarning.Match(format()) is { Success: true } match)
            _allHosts.Single(host => host.ToString() == node).LoggedLossCount += long.Parse(match.Groups["count"].Value, CultureInfo.InvariantCulture);
    }

    public override void Dispose()
    {
        _allMembers.ForEach(static member => member.Dispose());
        base.Dispose();
    }

    protected override string Describe() => string.Join("; ", Subscriptions.Select(static s => $"{s.Name} on {string.Join(' ', s.Members.Select(static m => m.Host))}")
        .Concat(LiveSources.Select(static s => $"{s} is connected to all: {s.IsConnectedToAll}, waits: {s.Producer.WaitReason ?? "no"}")));

    protected override DiscoveryOptions ConfigureDiscovery(DiscoveryOptions defaults, DiscoveryOptions requested) =>
        defaults with { BootstrapPeers = _dashboard is null ? [] : [_dashboard.Node.Local.Address] };

    protected override async Task RunAsync()
    {
        var hasFaults = !Random.OneIn(3);
        HasThrowingHandlers = Random.OneIn(2);
        Transports.Links.Default = Links(TimeSpan.FromMilliseconds(Random.Pick(1, 5, 30)), loss: 0);
        await StartAsync();
        await SettleAsync();
        for (var round = 0; round < 3; round++)
        {
            IsLoaded = true;
            await DelayAsync(Random.Milliseconds(300, 1000));
            if (HasThrowingHandlers && Random.OneIn(2))
                BeginOutage();
            for (var count = 1 + Random.NextBelow(4); count > 0; count--)
            {
                await (hasFaults && Random.OneIn(2) ? InjectFaultAsync() : ChangeAsync());
                await DelayAsync(Random.OneIn(3) ? Random.Milliseconds(0, 50) : Random.Milliseconds(200, 1500));
            }

            await SettleAsync();
        }

        if (!HasThrowingHandlers)
            await StopWithOwnMembersAsync();
        foreach (var host in _hosts.Append(_dashboard!).ToList()) // StartAsync has set the dashboard
            _background.Add(StopHostAsync(host));
        await ExpectAsync(Task.WhenAll([.. _background, .. _allMembers.Select(static member => member.Completion)]), 30, "RE-1", "all nodes and members have stopped");
        await CheckNothingIsLeftAsync();
    }

    private async Task StartAsync()
    {
        _dashboard = await StartHostAsync();
        _hosts.Clear();
        var consumer = _dashboard.Node.Streams.Consume<Reading>(Stream);
        _ = Spawn("the dashboard", async () =>
        {
            await foreach (var reading in consumer.ReadAllAsync())
                Sources[reading.Source].OnDashboardRead(reading.Number);
        });
        for (var count = Random.Pick(1, 2); count > 0; count--)
            Subscriptions.Add(PickSubscription());
        for (var count = Random.Pick(2, 3); count > 0; count--)
            await AddSourceAsync();
        foreach (var subscription in Subscriptions)
        {
            for (var count = Random.Pick(1, 2, 3); count > 0; count--)
                await AddMemberAsync(subscription);
        }
    }

    private Subscription PickSubscription()
    {
        var (maxAttempts, retriesSlowly) = (Random.Pick(0, 0, Member.MaxAttempts), Random.OneIn(3));
        return new Subscription(this, Subscriptions.Count, PickRule(), queueSize: Random.Pick(1, 4, 1024))
        {
            MaxAttempts = maxAttempts,
            RetryDelay = TimeSpan.FromMilliseconds(retriesSlowly && maxAttempts == 0 ? 1500 : 30),
            Timeout = HasThrowingHandlers && Random.OneIn(2) ? TimeSpan.FromSeconds(4) : null,
            PoisonDevice = HasThrowingHandlers && maxAttempts == 0 && !retriesSlowly && Random.OneIn(2) ? 7 : null,
        };
    }

    private Rule PickRule() => new(Random.Pick(nameof(Reading.Device), nameof(Reading.Device), nameof(Reading.Site), null), IsFiltered: Random.OneIn(4));

    private async Task<Host> StartHostAsync(int? identity = null)
    {
        var index = _hostCount++;
        var processor = new NodeProcessor(Scheduler, Scheduler.CreateClock());
        var nodeOptions = new NetworkOptions
        {
            SecretKey = SecretKey.FromText($"node {identity ?? index} of {Random.Seed}"),
            Scheduler = processor,
            TimeProvider = processor.Clock,
            Format = DatumFormat.Json(),
            Streams = new() { MaxDatumBytes = Formats.OneIn(4) ? 1 << 20 : 1 << 21 }, // only nodes with the same limit exchange the binary form
        };
        var host = new Host(index, identity ?? index, await StartNodeAsync(NameOf(index), nodeOptions, []), processor);
        Record(index, "starts as", host.Identity);
        _allHosts.Add(host);
        _hosts.Add(host);
        return host;
    }

    /// <summary>Stops the load, waits until the faults are over and everything is finished, and then checks the accounts and the placement of the keys.</summary>
    private async Task SettleAsync()
    {
        var interval = TimeSpan.FromMilliseconds(200);
        IsLoaded = false;
        await ExpectAsync(Task.WhenAll(_background), 120, "SS-4", "the stopped members and nodes have stopped");
        _background.Clear();
        if (!IsCalm)
        {
            // A connection that one side has lost can look healthy to the other until it times out.
            await DelayAsync(InMemoryTransportNetwork.IdleTimeout + TimeSpan.FromSeconds(5));
        }

        var sources = LiveSources;
        await UntilAsync(() => sources.TrueForAll(static source => source.IsConnectedToAll), IsCalm ? 10 : 150, "SS-2", "each producer serves all members", interval);
        await UntilAsync(() => !sources.Exists(static source => source.IsWriting), 60, "SS-4", "all writes have completed", interval);
        await ExpectAsync(Task.WhenAll(sources.Select(static source => source.FlushAsync())), 60, "SS-4", "all messages are finished");
        await UntilAsync(() => _allMembers.TrueForAll(static member => member.IsIdle), 60, "SS-4", "all handlers have returned", interval);
        await UntilAsync(() => _allHosts.TrueForAll(HasLoggedLosses), 11, "SS-7", "the logs have each loss exactly once", interval);
        await DelayAsync(interval);
        if (_allMembers.Find(static member => !member.Host.IsDead && member.UnreportedSkipCount != 0) is { } silent)
            Fail("SS-7", $"{silent} has not called OnLoss once for each message that it has skipped");
        if (HasThrowingHandlers)
            await DelayAsync(TimeSpan.FromSeconds(30)); // the longest time for which a failing member returns its keys
        sources.ForEach(static source => source.CheckDashboard());
        Subscriptions.ForEach(static subscription => subscription.OnSettled());
        (IsCalm, HasNewSource) = (true, false);
        Record(0, "settled");

        var probes = Task.WhenAll(sources.Select(static source => source.ProbeAsync()));
        await ExpectAsync(probes, 60, "SS-4", "a message for each key is finished");
        List<List<Message>> messages = [.. await probes];
        Subscriptions.ForEach(subscription => subscription.CheckPlacement(messages));
        if (HasThrowingHandlers)
            await ExpectAsync(sources[0].ProbeRetryAsync(), 60, "SS-4", "a retried message is finished");
        _isUnchanged = true;
    }

    private bool HasLoggedLosses(Host host)
    {
        var sources = Sources.FindAll(source => source.Host == host);
        return host.IsDead || (host.LoggedLossCount >= sources.Sum(static source => source.LossCount)
            && host.LoggedLossCount <= sources.Sum(static source => source.Messages.Sum(static message => message.ReportCount)));
    }
}
