using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync.Fetching;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

// What came back.
internal sealed partial class LogReplayCatchUp
{
    private bool OnFetched(BondView sender, ReplayMessage.FetchResponse answer)
    {
        if (!_host.IsWellFormed(answer.Entries))
            return false;

        // Of two requests one can begin where the other compares: whichever has room for the answer can take it.
        var part = _parts.FindOpen(
            sender.Peer, p => FirstAsked(p.Start) == answer.Range.Start.Value && answer.Range.End.Value < p.End);
        if (!sender.IsExtended)
            _host.PlainPace.Answered(sender.Peer, answer.Entries.Count, answer.Entries.Size);
        if (answer.Entries.Count == 0)
        {
            OnNothing(sender);
            return true;
        }

        // What was not asked for, or contradicts itself, is dropped.
        if (part is null || answer.Range.Count != (ulong)answer.Entries.Count)
            return true;
        if (IsOfLaterTerm(answer.Entries))
        {
            _parts.Drop(part);
            Rest(sender);
            return true;
        }

        var isFromLeader = sender.Peer == _leader.Peer;
        if (!isFromLeader)
        {
            _parts.SourceOf(sender.Peer).Succeed(
                (int)(part.End - part.Start), answer.Entries.Count, answer.Entries.Size, _host.Now - part.AskedAt, _host.Now);
        }

        if (answer.Entries.LeastTerm == Term.One && !SharesBootstrap(sender, answer.Lineage))
        {
            _parts.Drop(part);
            if (isFromLeader)
                Rest(sender);
            else
                _distrusted.Add(sender.Peer);
            return true;
        }

        if (_probe > 0)
            return OnProbed(part, answer.Entries);
        if (answer.Range.End.Value < part.Start)
        {
            OnOnlyOverlap(sender, part, answer.Entries);
            return true;
        }

        part.Arrive(answer.Entries, answer.Range.End.Value + 1);
        return Consume();
    }

    private void OnNothing(BondView sender)
    {
        if (_parts.DropOpen(sender.Peer) > 0)
            Rest(sender);
    }

    // The entry for comparison alone filled the answer: once it is compared, the rest is asked for without it.
    private void OnOnlyOverlap(BondView sender, RequestedPart<EntryBlock> part, EntryBlock entries)
    {
        _parts.Drop(part);
        if (part.Start != _parts.Next || sender.Peer != _leader.Peer)
        {
            Rest(sender);
            return;
        }

        foreach (var entry in entries)
        {
            if (IsOwn(part.Start - 1, entry))
                _comparedAt = part.Start;
            else
                _ = Refuse(part.Source);
        }
    }

    private void Rest(BondView sender)
    {
        if (sender.Peer == _leader.Peer)
            _leaderRestUntil = _host.Now + AskInterval;
        else
            _offers.Remove(sender.Peer);
    }

    // Terms ascend along a log: what is later than the target is of a leader that this node does not know yet. The
    // sender may be that leader.
    private bool IsOfLaterTerm(EntryBlock entries) => entries.GreatestTerm > _buffer.Target.Term;

    // The leader itself may have lost the lead since it sent what is followed here, and have taken over another
    // founding.
    private bool SharesBootstrap(BondView sender, UniqueId? lineage)
    {
        if (_host.Settings.IsMajority)
            return true;
        if (sender.Peer == _leader.Peer)
            return !sender.IsExtended || lineage == _lineage;
        return sender.IsExtended && _leader.IsExtended && lineage is not null && lineage == _lineage;
    }

    private bool OnProbed(RequestedPart<EntryBlock> part, EntryBlock entries)
    {
        _parts.Drop(part);
        foreach (var entry in entries)
        {
            if (IsOwn(_probe, entry))
            {
                _parts.Advance(_probe + 1);
                _probe = 0;
                return TryFinish();
            }
        }

        _probe = _probe / 2 <= 1 ? 0 : _probe / 2;
        return true;
    }
}
