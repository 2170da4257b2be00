using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// Computes the leader's commit index in Available mode, where a quorum is a majority of the connected members, so that each side of a
/// partition can commit. A member counts from its first acknowledgement until it abstains or its bond (connection) closes.
/// </summary>
/// <remarks>
/// Replication responses carry a <see cref="Vote"/>, just as election responses do. Granted acknowledges the entries. Abstained asks to be
/// left out of the quorum, for example while the member catches up.
/// </remarks>
/// <param name="leaderId">The leader.</param>
/// <param name="lastEntryAtElection">The leader's last log position at the time of its election.</param>
internal sealed class AvailableProgressTracker(PeerId leaderId, LogCursor lastEntryAtElection) : ProgressTracker
{
    private readonly List<(PeerId Peer, ulong Index)> _members = [];
    private ulong[] _sortedIndexes = [];
    private ulong _quorumIndex;
    private ulong _minMatchIndex;
    private bool _needsRecalculation = true;

    public override int Count => _members.Count;

    public override ulong MinMatchIndex
    {
        get
        {
            Recalculate();
            return _minMatchIndex;
        }
    }

    public override ulong GetQuorumIndex(ulong leaderIndex)
    {
        Acknowledge(leaderId, leaderIndex);
        Recalculate();
        return _quorumIndex;
    }

    public override ulong? GetMatchIndex(BondView bond) => IndexOf(bond.Peer) is >= 0 and var position ? _members[position].Index : null;

    public override void OnResponse(BondView bond, Vote vote, ulong index, ulong round)
    {
        if (vote == Vote.Granted)
            Acknowledge(bond.Peer, index);
        else if (vote == Vote.Abstained)
            Remove(bond.Peer);
    }

    // A vote that arrives after the election was won counts as an acknowledgement of the log that the leader had at its election.
    public override void OnLateVote(BondView bond, Vote vote) => OnResponse(bond, vote, lastEntryAtElection.Index.Value, 0);

    public override void OnBondDown(BondView bond) => Remove(bond.Peer);

    public override void ExcludeMinorityBehind(ulong index)
    {
        if (2 * _members.Count(member => member.Index < index) < _members.Count)
            _needsRecalculation |= _members.RemoveAll(member => member.Index < index) > 0;
    }

    /// <summary>Adds a member, or raises its match index.</summary>
    public void Acknowledge(PeerId peer, ulong index)
    {
        var position = IndexOf(peer);
        if (position < 0)
            _members.Add((peer, index));
        else if (index > _members[position].Index)
            _members[position] = (peer, index);
        else
            return;
        _needsRecalculation = true;
    }

    private void Remove(PeerId peer)
    {
        var position = IndexOf(peer);
        if (position < 0)
            return;
        _members.RemoveAt(position);
        _needsRecalculation = true;
    }

    private void Recalculate()
    {
        if (!_needsRecalculation)
            return;
        var count = _members.Count;
        if (_sortedIndexes.Length < count)
            _sortedIndexes = new ulong[Math.Max(8, count * 2)];
        for (var i = 0; i < count; i++)
            _sortedIndexes[i] = _members[i].Index;
        _sortedIndexes.AsSpan(0, count).Sort();

        // The highest index that a majority, count / 2 + 1 members, has reached.
        _quorumIndex = count == 0 ? 0 : _sortedIndexes[count - ((count / 2) + 1)];
        _minMatchIndex = count == 0 ? 0 : _sortedIndexes[0];
        _needsRecalculation = false;
    }

    private int IndexOf(PeerId peer)
    {
        for (var i = 0; i < _members.Count; i++)
        {
            if (_members[i].Peer == peer)
                return i;
        }

        return -1;
    }
}
