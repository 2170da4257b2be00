using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Durability;

/// <summary>
/// Available: when a member may lead that has just started. The later term wins, so the one with the oldest disk would take back what the
/// others have, if it were up first and accepted a write (docs/protocol/groups.md#restarting-in-available).
/// </summary>
internal sealed class RestartBarrier(RaftSettings settings, StepContext step, BondTable bonds)
{
    private TimeSpan _until;
    private bool _hasFollowed;
    private bool _isChanged;
    private bool _hasSaidWhy;

    /// <summary>The other members with a disk at the last commit, ascending: the same object until it changes.</summary>
    public IReadOnlyList<PeerId> KnownPeers { get; private set; } = [];

    /// <summary>Whether it waits for more of those that it remembers, and helps nobody to lead.</summary>
    public bool IsWaiting => step.Now < _until && 1 + KnownPeers.Count(bonds.Contains) <= (1 + KnownPeers.Count) / 2;

    /// <summary>Whether it may ask for votes with a log that ends there.</summary>
    public bool Allows(LogCursor last)
    {
        var isWaiting = IsWaiting;
        if (!isWaiting && (settings.MayFound || _hasFollowed || !last.Index.IsZero))
            return true;
        if (!_hasSaidWhy)
            step.Raise(isWaiting ? new RaftEvent.WaitsForKnownPeers([.. KnownPeers.Where(peer => !bonds.Contains(peer))]) : new RaftEvent.WaitsForData());
        _hasSaidWhy = true;
        return false;
    }

    public void Restore(IReadOnlyList<PeerId> knownPeers)
    {
        KnownPeers = knownPeers;
        _until = settings.ReunionTimeout < TimeSpan.Zero ? TimeSpan.MaxValue : step.Now + settings.ReunionTimeout;
    }

    /// <summary>This node has the log of a leader.</summary>
    public void OnVerified() => (_until, _hasFollowed) = (TimeSpan.Zero, true);

    /// <summary>This node leads.</summary>
    public void OnElected() => (_until, _isChanged) = (TimeSpan.Zero, true);

    /// <summary>A bond was made or has ended.</summary>
    public void OnBondsChanged() => _isChanged = true;

    /// <summary>
    /// Only now the company changes: who sees the others go, and then goes itself, has nothing that they lack, and they may have more.
    /// </summary>
    public void OnCommitted()
    {
        if (!_isChanged || settings.IsMajority)
            return;
        _isChanged = false;
        List<PeerId> present = [];
        foreach (var bond in bonds)
        {
            // Who has no disk either runs, and is met soon, or has nothing any more.
            if (bond.IsDurable)
                present.Add(bond.Peer);
        }

        if (!present.SequenceEqual(KnownPeers))
            KnownPeers = present;
    }
}
