using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>A group's open bonds (connections to other members), sorted by peer id so that iteration is deterministic.</summary>
internal sealed class BondTable
{
    private readonly List<BondView> _bonds = [];

    public int Count => _bonds.Count;

    /// <summary>The serial number of the most recently added bond, even if that bond has closed since.</summary>
    public long NewestBondNumber { get; private set; }

    /// <summary>A value that changes whenever a bond is added or removed.</summary>
    public (int Count, long NewestBondNumber) Version => (Count, NewestBondNumber);

    /// <summary>
    /// Whether running members are missing from this table, because their bonds were omitted. No decision may then rely on the absence of a
    /// standby or a learner.
    /// </summary>
    public bool IsIncomplete { get; set; }

    /// <summary>
    /// Whether a standby whose bond was omitted has neither answered the new dial nor left. With a full mesh, a frozen standby would still
    /// have its bond, or be expected to return.
    /// </summary>
    public bool MayLackStandby { get; set; }

    /// <summary>Whether any connected member is known to have log entries.</summary>
    public bool AnyHasLog => _bonds.Exists(static bond => bond.HasLog);

    /// <summary>Whether all connected members support pre-vote. Rust nodes do not.</summary>
    public bool AllSupportPreVote => _bonds.TrueForAll(static bond => bond.SupportsExtensions);

    public List<BondView>.Enumerator GetEnumerator() => _bonds.GetEnumerator();

    public BondView? Find(PeerId peer) => BinarySearch(peer) is >= 0 and var index ? _bonds[index] : null;

    public bool Contains(PeerId peer) => BinarySearch(peer) >= 0;

    /// <summary>Finds the bond to exactly this member. A peer that has restarted without its state is a different member.</summary>
    public BondView? Find(GroupMember member) => Find(member.PeerId) is { } bond && bond.Member == member ? bond : null;

    public bool Contains(GroupMember member) => Find(member) is not null;

    /// <summary>
    /// Whether the member is connected with the voter role. The role can change, because a member with a data directory may restart as a
    /// learner.
    /// </summary>
    public bool HasVoter(GroupMember member) => Find(member) is { IsVoterOrStandby: true };

    public bool Any(Predicate<BondView> isMatch) => _bonds.Exists(isMatch);

    /// <summary>Passes <paramref name="state"/> to the predicate, so that frequent callers allocate no closure.</summary>
    public bool Any<TState>(TState state, Func<TState, BondView, bool> isMatch)
    {
        foreach (var bond in _bonds)
        {
            if (isMatch(state, bond))
                return true;
        }

        return false;
    }

    public int CountWhere(Func<BondView, bool> isMatch) => _bonds.Count(isMatch);

    public IEnumerable<BondView> Where(Func<BondView, bool> isMatch) => _bonds.Where(isMatch);

    public void Add(BondView bond)
    {
        _bonds.Insert(~BinarySearch(bond.Peer), bond);
        NewestBondNumber = bond.Number;
    }

    public BondView? Remove(PeerId peer)
    {
        var index = BinarySearch(peer);
        if (index < 0)
            return null;
        var bond = _bonds[index];
        _bonds.RemoveAt(index);
        return bond;
    }

    private int BinarySearch(PeerId peer)
    {
        var low = 0;
        var high = _bonds.Count - 1;
        while (low <= high)
        {
            var middle = (low + high) >>> 1;
            var order = _bonds[middle].Peer.CompareTo(peer);
            if (order == 0)
                return middle;
            if (order < 0)
                low = middle + 1;
            else
                high = middle - 1;
        }

        return ~low;
    }
}
