using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Deployments.Disasters;

/// <summary>The oracle of one group: what clients were told in each history, and which histories the operator has given up.</summary>
internal sealed class Ledger(DisastersWorld world, GroupKind kind)
{
    private const string Kept = "no committed entry is overwritten";

    /// <summary>Bonded members learn of each other's history within a retransmission.</summary>
    private static readonly TimeSpan Notice = TimeSpan.FromSeconds(2);

    private readonly Dictionary<UniqueId, Line> _lines = [];
    private readonly Dictionary<object, Copy> _copies = [];
    private List<int> _salvaged = [];
    private TimeSpan _agreedAt;
    private UniqueId? _origin;

    public GroupKind Kind => kind;

    /// <summary>The number of histories that have existed.</summary>
    public int Histories => _lines.Count;

    public List<Member> Members => [.. world.Servers.SelectMany(static server => server.Members).Where(member => member.Ledger == this)];

    /// <summary>Writes through a member, and returns the error; null means that the write was acknowledged.</summary>
    public async Task<Exception?> TryWriteAsync(Member member, int write)
    {
        var before = LineOf(member);
        var earlier = before?.Writes.Count ?? 0;
        try
        {
            var position = await member.WriteAsync(write);
            world.Record(member.Server.Index, "wrote", write);

            // A lock is released before the call returns, so its history is known only if it has not changed.
            if (LineOf(member) is not { } line || (member.Contains is null && line != before))
                return null;
            if (!line.Positions.Add(position))
                world.FailWithState(Kept, $"{member} acknowledges write {write} at {position}, where another write is");
            if (line == before && IsRunning(member))
                Require(member, line.Writes.Take(earlier));
            line.Writes.Add(write);
            return null;
        }
        catch (Exception error) when (error is MosaikException or TimeoutException || (error is InvalidOperationException && !IsRunning(member)))
        {
            world.Record(member.Server.Index, "failed to write", write);
            return error;
        }
    }

    public void Check()
    {
        var members = Members.FindAll(static member => !member.Server.IsPaused);
        members.ForEach(Check);
        var serving = members.FindAll(static member => member.Server.IsReady && member.Status is { IsOnline: true, History: not null });
        if (!serving.Exists(one => serving.Exists(other => LineOf(one) != LineOf(other) && AreConnected(one, other))))
            _agreedAt = world.Now;
        else if (world.Now - _agreedAt > Notice)
            world.FailWithState("connected ready nodes serve one history", $"{kind} has two");
    }

    /// <summary>Whether all members are online in one history, and have all of its writes.</summary>
    public bool IsWhole() => Members is [var first, ..] members && LineOf(first) is { } line
        && members.TrueForAll(member => member.Status is { IsOnline: true, Conflict: null } && LineOf(member) == line && line.Writes.TrueForAll(write => Holds(member, write)));

    /// <summary>Whether the members serve a history that the operator has given up, although its successor is running.</summary>
    public bool ServesDiscarded(IEnumerable<UniqueId> discarded) => Members.Exists(member => member.Status.History is { } history && discarded.Contains(history.Id));

    /// <summary>The operator is about to recover the group. The new history must have every write that one of these members has.</summary>
    public void ExpectRecovery(Member survivor, List<Member> asked)
    {
        if (LineOf(survivor) is not { } line)
            return;
        _salvaged = line.Writes.FindAll(write => asked.Exists(member => LineOf(member) == line && Holds(member, write)));
        line.IsGivenUp = true;
    }

    public void GiveUp(UniqueId history) => _lines.GetValueOrDefault(history)?.IsGivenUp = true;

    /// <summary>Whether the oracle has seen one bootstrap clearly before another one.</summary>
    public bool IsOlder(UniqueId one, UniqueId other) =>
        _lines.TryGetValue(one, out var a) && _lines.TryGetValue(other, out var b) && a.BootstrappedAt + Notice < b.BootstrappedAt;

    private static bool IsRunning(Member member) => member.Server.Members.Contains(member);

    private static bool Holds(Member member, int write) => member.Contains?.Invoke(write) ?? true;

    private bool AreConnected(Member one, Member other) => one.Driver.Bonds.Contains(other.Identity.PeerId) && other.Driver.Bonds.Contains(one.Identity.PeerId)
        && !world.Transports.Links.IsBlocked(one.Server.Address, other.Server.Address);

    private void Check(Member member)
    {
        var (status, line, storage) = (member.Status, LineOf(member), member.Server.Storage);
        if (_copies.GetValueOrDefault(storage) is { Line.IsGivenUp: false, Held.Count: > 0 } old)
        {
            if (line is not null && line != old.Line)
                world.FailWithState(Kept, $"{member} has left a history with the writes {string.Join(',', old.Held)}, which no operator has given up");

            // A restarted process applies its log again, so it has to have the writes only when it is ready.
            if (old.Member == member || (member.Server.IsReady && status.IsOnline))
                Require(member, old.Held);
            else
                return;
        }

        if (line is null || status.History is not { } history)
            return;
        _copies[storage] = new Copy(member, line, member.Contains is null ? [] : line.Writes.FindAll(write => Holds(member, write)));
        if (!line.Terms.TryAdd(status.Committed.Index, status.Committed.Term) && line.Terms[status.Committed.Index] != status.Committed.Term)
            world.FailWithState(Kept, $"{member} has committed {status.Committed}, where another member has term {line.Terms[status.Committed.Index]}");
        if (history.FencedBy is { } rival && IsOlder(history.Id, rival))
            world.FailWithState("the older history keeps serving", $"{member} is fenced by a younger history");
        if (member.Server.HasClusterId && history.Origin != _origin)
            world.FailWithState("no group starts empty with ClusterId", $"{member} belongs to a second bootstrap");
    }

    private void Require(Member member, IEnumerable<int> writes)
    {
        foreach (var write in writes.Where(write => !Holds(member, write)))
            world.FailWithState(Kept, $"{member} lacks the acknowledged write {write}");
    }

    private Line? LineOf(Member member) => member.Status.History is { } history ? _lines.GetValueOrDefault(history.Id) ?? Add(history) : null;

    private Line Add(GroupHistory history)
    {
        _origin ??= history.Origin;
        return _lines[history.Id] = new Line(history.Id == history.Origin ? [] : [.. _salvaged], _lines.GetValueOrDefault(history.Origin)?.BootstrappedAt ?? world.Now);
    }

    /// <summary>The acknowledged writes that a volume, or a process without one, was last seen to have.</summary>
    private sealed record Copy(Member Member, Line Line, List<int> Held);

    private sealed class Line(List<int> writes, TimeSpan bootstrappedAt)
    {
        public List<int> Writes => writes;

        public TimeSpan BootstrappedAt => bootstrappedAt;

        public HashSet<ulong> Positions { get; } = [];

        public Dictionary<LogIndex, Term> Terms { get; } = [];

        public bool IsGivenUp { get; set; }
    }
}
