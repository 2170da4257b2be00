using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Lets a snapshot transfer survive elections (docs/protocol/groups.md#a-change-of-the-leader). With a quorum, a snapshot is committed state,
// which is valid under every later leader. The download therefore continues without a leader, and every member that could become the leader
// retains the entries that follow the snapshot.
internal sealed partial class RaftCore
{
    private static readonly TimeSpan RetainInterval = TimeSpan.FromSeconds(1);

    private CatchUp? _leaderlessCatchUp;
    private (LogIndex Index, TimeSpan At)? _lastRetainRequest;

    private CatchUp? LeaderlessCatchUp => _leaderlessCatchUp is { CanOutliveLeader: true } catchUp && State == RaftState.Running ? catchUp : null;

    /// <summary>Removes the catch-up from the accepted leader, and keeps it for the next leader if it has made progress.</summary>
    private void DetachCatchUp()
    {
        if (_settings.IsMajorityMode && _acceptedLeader?.CatchUp is { CanOutliveLeader: true } catchUp)
            (_leaderlessCatchUp = catchUp).OnLeaderLost();
        _acceptedLeader?.CatchUp = null;
    }

    private CatchUp ResumeOrCreateCatchUp(BondView leader, in AppendEntries message)
    {
        var previous = LeaderlessCatchUp;
        _leaderlessCatchUp = null;
        return previous is not null && previous.TryResume(leader, message) ? previous : _syncScheme.CreateCatchUp(this, leader, message);
    }

    // Runs at the end of each step. It needs no timer, because a transfer without any input for a minute has failed.
    private void UpdateTransfer()
    {
        _leaderlessCatchUp = LeaderlessCatchUp;
        var snapshotIndex = _settings.IsMajorityMode ? CatchUp?.SnapshotIndex : null;
        if (snapshotIndex is null && _lastRetainRequest is null)
            return;
        var index = snapshotIndex ?? (IsInSync ? LogIndex.Zero : Committed.Index);
        if (_lastRetainRequest is { } last && last.Index == index && _step.Now < last.At + RetainInterval)
            return;
        _lastRetainRequest = index.IsZero ? null : (index, _step.Now);
        var writer = new PostcardWriter([]);
        index.Write(ref writer);
        writer.WriteUInt64(CatchUp?.SnapshotBytes ?? 0);
        var body = writer.ToArrayAndDispose();
        foreach (var bond in _bonds.Where(static bond => bond is { IsVoterOrStandby: true, RetainsOnRequest: true }))
            _step.Send(bond, RaftFrames.Encode(RaftMessageKind.Retain, body));
    }

    private bool OnRetain(BondView bond, ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        var (index, snapshotBytes) = (reader.ReadIndex(), reader.ReadUInt64());
        if (!reader.IsValid() || !_settings.IsMajorityMode || !bond.RetainsOnRequest)
            return false;
        if (_syncProvider.RetainedEntries is { } retainedEntries)
        {
            retainedEntries.OnRetainRequest(bond.Peer, index, snapshotBytes);
            retainedEntries.Advance(Committed.Index);
            _log.Prune(retainedEntries.MaxPrunableIndex);
        }

        return true;
    }
}
