using Mosaik.Primitives;

namespace Mosaik.Simulation.Streams.Sharing;

/// <summary>One shared subscription: its members, and the oracles that compare their handlers.</summary>
internal sealed class Subscription(SharingWorld world, int index, Rule firstRule, int queueSize)
{
    /// <summary>A producer moves the messages that a member has not started after 1 s. Their way to the member and its lease take part of that time.</summary>
    private static readonly TimeSpan BusyTime = TimeSpan.FromMilliseconds(850);

    private readonly Dictionary<(Host Host, Source Source, Rule Rule, string Key), (int Number, long Generation)> _previous = [];
    private readonly Dictionary<(Source Source, Rule Rule, string Key), Host> _latestHosts = [];
    private (Rule? Rule, HashSet<PeerId> Members, Dictionary<string, PeerId> Owners) _placement = (null, [], []);
    private long _startCount;

    public int Index => index;

    /// <summary>The members' limit of attempts, or zero for the default rule.</summary>
    public required int MaxAttempts { get; init; }

    public required TimeSpan RetryDelay { get; init; }

    public required TimeSpan? Timeout { get; init; }

    /// <summary>A device whose messages always fail, if any.</summary>
    public int? PoisonDevice { get; init; }

    /// <summary>Says for which members the handlers' dependency is down, or is null outside an outage.</summary>
    public Predicate<Member>? Outage { get; set; }

    public string Name { get; } = index == 0 ? "alerts" : "archive";

    public int QueueSize => queueSize;

    /// <summary>The members that have been neither stopped nor killed, oldest first.</summary>
    public List<Member> Members { get; } = [];

    /// <summary>The rules that a producer may apply. New members get the last one.</summary>
    public List<Rule> Rules { get; } = [firstRule];

    /// <summary>The number of members that have existed since the world last settled.</summary>
    public int RecentMemberCount { get; set; }

    /// <summary>The members that have gone since the world last settled: the host of each that has ended with its process, and otherwise null.</summary>
    public List<Host?> Departures { get; } = [];

    /// <summary>When all members left, if they have since the world last settled.</summary>
    public TimeSpan? VacatedAt { get; set; }

    /// <summary>Whether the running nodes must know the subscription.</summary>
    public bool IsKnown { get; set; }

    /// <summary>Called when all producers serve exactly the current members.</summary>
    public void OnSettled()
    {
        if (Rules.Distinct().Count() == 1)
            world.Sources.FindAll(static source => source.IsLive).ForEach(CheckLastRuns);
        foreach (var message in world.Sources.SelectMany(static source => source.Messages))
            message.Copies[index].LastStart = 0;
        if (!world.IsCalm)
            _latestHosts.Clear(); // the last to start a key may have been a member that was cut off
        Rules.RemoveRange(0, Rules.Count - 1);
        (RecentMemberCount, VacatedAt, IsKnown) = (Members.Count, null, true);
        Departures.Clear();
        Members.ForEach(static member => member.OccupiedTime = TimeSpan.Zero);
    }

    public void OnAttempt(Message message) => message.Copies[index].LastStart = ++_startCount;

    /// <summary>Checks that a member may start a message now.</summary>
    public void CheckStart(Member member, Message message, long generation)
    {
        var copy = message.Copies[index];
        if (!member.Rule.Selects(message.Reading))
            world.Fail("SS-1", $"{member} gets {message}, which its filter excludes");
        if (world.IsCalm && (copy.FinishedBy.Count > 0 || copy.RunningCount > 0 || copy.IsSkipped))
            world.Fail("SS-1", $"{member} repeats {message}, although nothing has failed");
        if (member.Rule.KeyOf(message.Reading) is not { } key)
            return;
        var earlier = message.Source.Unfinished.TakeWhile(other => other.Reading.Number < message.Reading.Number);
        if (earlier.FirstOrDefault(other => !other.IsOverIn(this) && member.Rule.KeyOf(other.Reading) == key) is { } overtaken)
            world.Fail("SS-3", $"{member} starts {message} before {overtaken} is finished");
        CheckGeneration(member, message, key, generation);
    }

    /// <summary>Checks where the messages have gone that each producer has written after the world had settled.</summary>
    public void CheckPlacement(List<List<Message>> probes)
    {
        var rule = Rules[^1];
        HashSet<PeerId> members = [.. Members.Select(static member => member.Host.Id)];
        Dictionary<string, PeerId> owners = new(StringComparer.Ordinal);
        var idleMembers = Members.FindAll(static member => member.OccupiedTime < BusyTime);
        foreach (var probe in probes)
        {
            if (probe.Find(message => message.Copies[index].FinishedBy.Count != 1) is { } lost)
            {
                world.Fail("SS-4", $"{Name} has not finished {lost} exactly once, although the world has settled");
                return;
            }

            var handled = probe.ConvertAll(message => (Key: rule.KeyOf(message.Reading), Member: message.Copies[index].FinishedBy[0]));
            if (rule.Key is null && !probe[0].Source.SkipsLagging && idleMembers.Except(handled.Select(static item => item.Member)).FirstOrDefault() is { } idle)
                world.Fail("SS-2", $"{idle} is idle, but gets nothing of a burst from {probe[0].Source}");
            foreach (var (key, member) in handled)
            {
                if (key is null)
                    continue;
                if (!owners.TryAdd(key, member.Host.Id) && owners[key] != member.Host.Id)
                    world.Fail("SS-2", $"{probe[0].Source} sends {key} to {member}, but an earlier message has gone to another member");
                if (_placement.Rule == rule && _placement.Owners[key] is var previous && previous != member.Host.Id
                    && members.Contains(previous) && _placement.Members.Contains(member.Host.Id))
                    world.Fail("SS-2", $"{key} has moved to {member}, which is not new, from a member that is still there");
            }
        }

        _placement = (rule, members, owners);
    }

    /// <summary>Checks that a handler which stores each message has left the newest one of each key, whatever was repeated.</summary>
    private void CheckLastRuns(Source source)
    {
        var handled = source.Messages.Where(message => message.ReportCount == 0 && message.Copies[index].LastStart > 0);
        foreach (var messages in handled.GroupBy(message => Rules[0].KeyOf(message.Reading)).Where(static messages => messages.Key is not null))
        {
            foreach (var (older, newer) in messages.Zip(messages.Skip(1)).Where(pair => pair.First.Copies[index].LastStart > pair.Second.Copies[index].LastStart))
                world.Fail("SS-10", $"{Name} has last started {older} after {newer}");
        }
    }

    // The previous generation belongs to the process, because an application's state can outlive a member.
    private void CheckGeneration(Member member, Message message, string key, long generation)
    {
        var (host, source, rule, number) = (member.Host, message.Source, member.Rule, message.Reading.Number);
        if (_previous.TryGetValue((host, source, rule, key), out var previous) && previous.Generation == generation)
        {
            if (number <= previous.Number)
                world.Fail("SS-3", $"{member} starts {message} after message {previous.Number}, in the same generation");

            // After a fault, the last to start the key may have been a member that was cut off, and whose generation its producer could not change.
            if (world.IsCalm && _latestHosts.TryGetValue((source, rule, key), out var latest) && latest != host)
                world.Fail("SS-6", $"{member} gets {message} in an unchanged generation, although {latest} has had {key} meanwhile");
            for (var between = previous.Number + 1; between < number; between++)
            {
                var missed = source.Messages[between];
                if (rule.KeyOf(missed.Reading) == key && missed.Copies[index].FinishedBy.Find(other => other.Rule == rule && other.Host != host) is { } other)
                    world.Fail("SS-6", $"{member} gets {message} in an unchanged generation, although {other} has handled {missed}");
            }
        }

        _previous[(host, source, rule, key)] = (number, generation);
        _latestHosts[(source, rule, key)] = host;
    }
}
