using System.Net;
using Mosaik.Simulation.Deployments;
using Mosaik.Testing;

namespace Mosaik.Simulation.Streams.Sharing;

/// <content>The planned changes and the faults. Most of them continue in the background, so that they overlap.</content>
internal sealed partial class SharingWorld
{
    private const int MaxMembers = 4;

    private bool _isUnchanged; // nothing has happened since the world last settled

    private List<Host> RunningHosts => _hosts.FindAll(static host => !host.Processor.IsPaused);

    private Task ChangeAsync()
    {
        _isUnchanged = false;
        var subscription = Random.Pick(Subscriptions);
        return Random.NextBelow(14) switch
        {
            < 3 when subscription.Members.Count < MaxMembers => AddMemberAsync(subscription),
            < 6 when subscription.Members.Count > 1 => BeginLeaveAsync(Random.Pick(subscription.Members)),
            < 7 => VisitAsync(subscription),
            < 8 => RollAsync(subscription, subscription.Rules[^1]),
            < 10 => RollAsync(subscription, PickRule()),
            < 12 => ReplaceSourceAsync(Random.Pick(LiveSources)),
            _ => VacateAsync(subscription),
        };
    }

    private async Task<Host> PickHostAsync(Predicate<Host> isFree) =>
        RunningHosts.FindAll(isFree) is { Count: > 0 } free && !Random.OneIn(3) ? Random.Pick(free) : await StartHostAsync();

    private async Task AddSourceAsync(Host? host = null)
    {
        host ??= await PickHostAsync(candidate => !Sources.Exists(source => source.Host == candidate));
        Record(host.Index, "produces", Sources.Count);
        HasNewSource = true;
        Sources.Add(new Source(this, Sources.Count, host, RandomOf($"source/{Sources.Count}")));
    }

    private async Task<Member> AddMemberAsync(Subscription subscription, Host? host = null)
    {
        host ??= await PickHostAsync(
            candidate => !_allMembers.Exists(other => other.Host == candidate && other.Subscription == subscription && !other.Completion.IsCompleted));
        Record(host.Index, $"joins {subscription.Name}");
        Faults.Count(FaultKind.Join);
        var member = new Member(this, subscription, host, RandomOf($"member/{_allMembers.Count}"));
        _allMembers.Add(member);
        subscription.Members.Add(member);
        subscription.RecentMemberCount++;
        return member;
    }

    private Task BeginLeaveAsync(Member member)
    {
        _background.Add(LeaveAsync(member));
        return Task.CompletedTask;
    }

    /// <summary>Cancels a member, or stops its node if nothing else runs there. Completes when the member has stopped.</summary>
    private Task LeaveAsync(Member member)
    {
        var host = member.Host;
        Record(host.Index, $"leaves {member.Subscription.Name}");
        Faults.Count(FaultKind.Leave);
        member.Subscription.Members.Remove(member);
        member.Subscription.Departures.Add(null);
        if (GetMembers(host).Count == 0 && !LiveSources.Exists(source => source.Host == host) && !host.Processor.IsPaused && !Random.OneIn(3))
        {
            member.OnStopping();
            _background.Add(StopHostAsync(host));
        }
        else
        {
            member.Stop();
        }

        return ExpectAsync(member.Completion, 60, "SS-4", $"{member} has stopped");
    }

    /// <summary>A member joins and leaves again, so that keys return to members that still have their state.</summary>
    private async Task VisitAsync(Subscription subscription)
    {
        var member = await AddMemberAsync(subscription);
        await DelayAsync(Random.OneIn(2) ? Random.Milliseconds(0, 200) : Random.Milliseconds(500, 2000));
        await BeginLeaveAsync(member);
    }

    private async Task RollAsync(Subscription subscription, Rule rule)
    {
        Faults.Count(rule == subscription.Rules[^1] ? FaultKind.RollingUpdate : FaultKind.Change);
        Log($"{subscription.Name} is updated to {rule}");
        subscription.Rules.Add(rule);
        var startsFirst = Random.OneIn(2);
        foreach (var member in subscription.Members.ToList())
        {
            if (!startsFirst)
                await LeaveAsync(member);
            await AddMemberAsync(subscription);
            await DelayAsync(Random.Milliseconds(0, 800));
            if (startsFirst)
                await LeaveAsync(member);
        }
    }

    /// <summary>All members leave, and a new one joins before or after the retirement. A producer may restart meanwhile.</summary>
    private async Task VacateAsync(Subscription subscription)
    {
        Faults.Count(FaultKind.FullRestart);
        subscription.VacatedAt ??= Now;
        await Task.WhenAll(subscription.Members.ToList().Select(LeaveAsync));
        var isRetired = Random.OneIn(4);
        if (isRetired)
            subscription.IsKnown = false;
        else if (Random.OneIn(2))
            await ReplaceSourceAsync(Random.Pick(LiveSources));
        await DelayAsync(Random.Milliseconds(500, 9000));
        LiveSources.ForEach(source => source.CheckPause(subscription));
        if (isRetired)
            await DelayAsync(TimeSpan.FromMinutes(5.5));
        if (Random.OneIn(2))
        {
            // The last losses must be logged although neither a write nor a member wakes the producer.
            IsLoaded = false;
            await DelayAsync(TimeSpan.FromSeconds(1));
            await UntilAsync(() => _allHosts.TrueForAll(HasLoggedLosses), 30, "SS-7", "the idle producers have logged each loss", TimeSpan.FromMilliseconds(200));
            IsLoaded = true;
        }

        await AddMemberAsync(subscription);
    }

    /// <summary>Stops a producer that may have unfinished messages, alone or with its node, and starts another.</summary>
    private async Task ReplaceSourceAsync(Source source)
    {
        var host = source.Host;
        if (host.Processor.IsPaused)
            return;
        Faults.Count(FaultKind.ProducerRestart);
        Record(host.Index, "stops producing");
        if (Random.OneIn(2))
            await BuildBacklogAsync();
        if (Random.OneIn(2))
        {
            await ReplaceHostAsync(host, StopHostAsync);
            return;
        }

        source.OnClosing();
        await ExpectAsync(source.Producer.DisposeAsync().AsTask(), 120, "SS-4", $"{source} is disposed");
        source.CheckAccounts(int.MaxValue, "the producer is disposed");
        await AddSourceAsync(Random.OneIn(2) ? host : null);
    }

    /// <summary>Stops a node whose producer has a backlog, and which has the only member of each subscription. Random changes rarely reach this state.</summary>
    private async Task StopWithOwnMembersAsync()
    {
        var host = Random.Pick(LiveSources).Host;
        foreach (var subscription in Subscriptions)
        {
            if (!subscription.Members.Exists(member => member.Host == host))
                await AddMemberAsync(subscription, host);
            await Task.WhenAll(subscription.Members.FindAll(member => member.Host != host).Select(LeaveAsync));
        }

        await SettleAsync();
        IsLoaded = true;
        await BuildBacklogAsync();
        await ReplaceHostAsync(host, StopHostAsync);
        await SettleAsync();
    }

    /// <summary>Slows all handlers for some seconds, so that a producer which stops now must wait for them.</summary>
    private async Task BuildBacklogAsync()
    {
        var hosts = _hosts.FindAll(static host => !host.IsSlow);
        hosts.ForEach(static host => host.IsSlow = true);
        _background.Add(Spawn("a backlog", async () =>
        {
            await DelayAsync(TimeSpan.FromSeconds(4));
            hosts.ForEach(static host => host.IsSlow = false);
        }));
        await DelayAsync(TimeSpan.FromSeconds(1.5));
    }

    private List<Member> GetMembers(Host host) => [.. Subscriptions.SelectMany(static subscription => subscription.Members).Where(member => member.Host == host)];

    private async Task StopHostAsync(Host host)
    {
        Record(host.Index, "stops");
        _hosts.Remove(host);
        var sources = Sources.FindAll(source => source.Host == host);
        sources.ForEach(static source => source.OnClosing());
        GetMembers(host).ForEach(static member => member.OnStopping());
        await host.Node.DisposeAsync();
        sources.ForEach(static source => source.CheckAccounts(int.MaxValue, "its node has stopped"));
    }

    /// <summary>Ends a process, and starts its producer and members again in a new one, which may have the same node id.</summary>
    private async Task ReplaceHostAsync(Host host, Func<Host, Task> end)
    {
        var (members, hasSource) = (GetMembers(host), LiveSources.Exists(source => source.Host == host));
        var ending = end(host);
        foreach (var member in members)
        {
            member.Subscription.Members.Remove(member);
            member.Subscription.Departures.Add(host);
        }

        await ending;
        await DelayAsync(Random.Milliseconds(10, 1000));
        var successor = await StartHostAsync(Random.OneIn(2) ? host.Identity : null);
        if (hasSource)
            await AddSourceAsync(successor);
        foreach (var member in members)
            await AddMemberAsync(member.Subscription, successor);
    }

    /// <summary>The handlers of one subscription lose their dependency, on all members or on one.</summary>
    private void BeginOutage()
    {
        var subscription = Random.Pick(Subscriptions);
        var (victim, duration) = (Random.OneIn(2) ? Random.Pick(subscription.Members) : null, Random.Milliseconds(500, Random.Pick(5000, 50_000)));
        Record(victim?.Host.Index ?? 0, $"outage of {subscription.Name}", (long)duration.TotalMilliseconds);
        Faults.Count(FaultKind.Withdrawal);
        _isUnchanged = false;
        subscription.Outage = member => victim is null || member == victim;
        _background.Add(Spawn("an outage", async () =>
        {
            await DelayAsync(duration);
            subscription.Outage = null;
        }));
    }

    private async Task InjectFaultAsync()
    {
        var victims = RunningHosts.FindAll(host => GetMembers(host).Count > 0 || LiveSources.Exists(source => source.Host == host));
        if (victims.Count == 0)
            return;
        var (victim, wasSettled) = (Random.Pick(victims), _isUnchanged);
        (IsCalm, _isUnchanged) = (false, false);
        var duration = Random.OneIn(10) ? Random.Milliseconds(28_000, 40_000) : Random.Milliseconds(300, 7000);
        var others = _hosts.Append(_dashboard!).Where(host => host != victim).Select(static host => host.Address).ToList(); // StartAsync has set the dashboard
        var kind = Random.Pick(FaultKind.Crash, FaultKind.Crash, FaultKind.PowerCut, FaultKind.Pause, FaultKind.SlowReader, FaultKind.Partition, FaultKind.OneWay);
        Faults.Count(kind);
        Record(victim.Index, kind.ToString(), (long)duration.TotalMilliseconds);
        if (kind is FaultKind.Crash or FaultKind.PowerCut)
        {
            await ReplaceHostAsync(victim, host => CrashAsync(host, isKilled: kind == FaultKind.Crash, wasSettled));
            return;
        }

        // The in-memory transport answers for a paused node, so a paused process also needs blocked links. Without them, only its threads hang.
        var peers = kind == FaultKind.SlowReader ? [] : kind == FaultKind.Pause || Random.OneIn(2) ? others : [Random.Pick(others)];
        var (blocksOutgoing, blocksIncoming) = kind != FaultKind.OneWay ? (true, true) : Random.Pick((true, false), (false, true));
        List<(IPAddress From, IPAddress To)> links =
            [.. peers.Where(_ => blocksOutgoing).Select(peer => (victim.Address, peer)), .. peers.Where(_ => blocksIncoming).Select(peer => (peer, victim.Address))];
        var pauses = kind is FaultKind.Pause or FaultKind.SlowReader;
        var hasBacklog = !pauses && !Random.OneIn(3);
        _background.Add(Spawn("a fault", () => DisturbAsync(victim, links, pauses, hasBacklog, duration)));
    }

    private async Task DisturbAsync(Host victim, List<(IPAddress From, IPAddress To)> links, bool pauses, bool hasBacklog, TimeSpan duration)
    {
        // A member with a backlog is removed during the fault, which also loses the close code that would tell it so.
        if (hasBacklog)
        {
            victim.IsSlow = true;
            await DelayAsync(TimeSpan.FromSeconds(1));
        }

        links.ForEach(link => Transports.Links.Block(link.From, link.To));
        if (pauses)
            victim.Processor.Pause();
        await DelayAsync(duration);
        Record(victim.Index, "recovers");
        victim.IsSlow = false;
        links.ForEach(link => Transports.Links.Unblock(link.From, link.To));
        if (pauses)
            victim.Processor.Resume();
    }

    private async Task CrashAsync(Host host, bool isKilled, bool wasSettled)
    {
        var hasSurvivors = Subscriptions.TrueForAll(subscription => subscription.Members.Exists(member => member.Host != host));
        _hosts.Remove(host);
        host.IsDead = true;
        ((InMemoryTransport)host.Node.Local.Endpoint).IsKilled = isKilled;
        Transports.Crash(host.Address);
        host.Node.Abort();
        if (!wasSettled || !hasSurvivors)
            return;

        // Only the failure detector can meet this limit, because it is shorter than the idle timeout and no successor has started yet.
        await DelayAsync(TimeSpan.FromSeconds(1));
        await ExpectAsync(Task.WhenAll(LiveSources.Select(static source => source.FlushAsync())), 20, "SS-5", $"other members have taken over from {host}");
    }
}
