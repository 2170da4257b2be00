using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <content>The member's links: their share of its memory, the messages that it returns or holds back, and the frames that it sends.</content>
internal sealed partial class MemberCore<T>
{
    private readonly List<Link> _links = [];
    private readonly List<Link> _closedLinks = []; // those that may have unfinished messages
    private bool _isOverBudget;

    /// <summary>The open links, oldest first.</summary>
    public IReadOnlyList<Link> Links => _links;

    public bool IsLeaving { get; private set; }

    /// <summary>Whether a new link may be read. Otherwise, links that close and open again could queue any number of messages.</summary>
    public bool HasRoomForLink => _closedLinks.Sum(static link => link.UnfinishedCount) <= limits.Window;

    /// <summary>What the member currently reports. The windows add up to half of the budget, because a producer's reserve can double its window.</summary>
    private (MemberHealth Health, long WindowBytes) Status =>
        (_health, _isOverBudget ? 1 : Math.Clamp(limits.BudgetBytes / 2 / Math.Max(1, _links.Count), 1, SharingWire.WindowBytes));

    /// <summary>Returns whether an open link may be read. A producer that accepts reports keeps within its window, and its recalls must be read.</summary>
    public bool HasRoomFor(Link link) => link.AcceptsReports || link.UnfinishedCount == 0 || _unfinishedBytes < limits.BudgetBytes;

    public void Open(Link link)
    {
        (link.IsDiscarding, link.MustReportLeaving) = (IsLeaving, IsLeaving);
        _links.Add(link);
    }

    /// <summary>Closes a link, and returns the number of messages that are discarded because its producer may give them to other members.</summary>
    /// <param name="link">The link.</param>
    /// <param name="hasProducerEnded">Whether the producer has closed or exited without removing this member, so that nobody else gets its messages.</param>
    public int Close(Link link, bool hasProducerEnded)
    {
        _links.Remove(link);
        _closedLinks.RemoveAll(static other => other.UnfinishedCount == 0);
        _closedLinks.Add(link);
        link.IsClosed = true;
        if (!hasProducerEnded && !link.Lease.IsPermanent)
            return Discard(link);
        link.Lease.MakePermanent();
        Drop(link, static item => item.IsUnreadable);
        Resume(link);
        return 0;
    }

    /// <summary>Queues the messages again that were held back, if their link's lease is valid again.</summary>
    public void Resume(Link link)
    {
        if (link.Held.Count > 0 && link.Lease.IsValid(Now))
            Withdraw(link, static _ => true).ForEach(Enqueue);
    }

    /// <summary>Returns a link's messages that are not running. They follow those that the member keeps, so each key stays in order.</summary>
    /// <param name="link">The link.</param>
    /// <param name="includesFailed">Whether to return failed messages too. With limited attempts they stay, because a move would restart the count.</param>
    public void Recall(Link link, bool includesFailed)
    {
        if (link.IsDiscarding)
            return; // the report that this member is leaving returns them
        includesFailed &= limits.MaxAttempts is 0 or int.MaxValue;
        (link.Returned ??= []).AddRange(Drop(link, item => includesFailed || item.Failure is null).Select(static item => item.Slot));
    }

    /// <summary>Returns the queued messages of all open links to their producers. The driver must wake all senders.</summary>
    public void Leave()
    {
        IsLeaving = true;
        foreach (var link in _links.Where(static link => !link.Lease.IsPermanent))
        {
            link.MustReportLeaving = true;
            Discard(link);
        }
    }

    /// <summary>
    /// Starts no further handler. Returns the producers whose unfinished messages are lost, because no link exists on which to return them.
    /// </summary>
    public List<(PeerId Producer, int Count)> Abort()
    {
        Leave();
        var links = _links.Concat(_closedLinks).Where(static link => link is { IsDiscarding: false, UnfinishedCount: > 0 }).ToList();
        var lost = links.ConvertAll(static link => (link.Producer, link.UnfinishedCount));
        links.ForEach(link => Discard(link));
        return lost;
    }

    /// <summary>Returns whether a link has a frame for which <see cref="Finish"/> does not wake its sender.</summary>
    public bool HasReport(Link link) =>
        link.Failed.Count + link.Unreadable.Count > 0 || link.Returned is not null || link.Lease.MustProbe || (link.AcceptsReports && link.Status != Status);

    /// <summary>Returns the next frame for a link's producer, or null if there is none.</summary>
    public byte[]? TakeFrame(Link link)
    {
        // The order matters, because a slot is valid only until it is acknowledged or returned, and leaving returns all slots that it does not list.
        if (link.Failed.Count > 0)
            return TakeSlots(MemberFrame.Failed, link.Failed);
        if (link.Unreadable.Count > 0)
            return TakeSlots(MemberFrame.Unreadable, link.Unreadable);
        if (link.Acknowledgements.Count > 0)
            return TakeSlots(MemberFrame.Acknowledgement, link.Acknowledgements);
        if (link.Returned is { } returned)
        {
            link.Returned = returned.Count < SharingWire.MaxSlotsPerFrame ? null : returned; // a frame that is not full ends the answer
            return TakeSlots(MemberFrame.Returned, returned);
        }

        if (link.MustReportLeaving)
        {
            link.MustReportLeaving = false;
            return SharingWire.EncodeSlots(MemberFrame.Leaving, [.. _running.Where(item => item.Link == link).Select(static item => item.Slot)]);
        }

        if (!link.AcceptsReports || link.Status == Status)
            return link.Lease.TryTakeProbe() ? [] : null;
        link.Status = Status;
        return SharingWire.EncodeSlots(MemberFrame.Status, [(uint)link.Status.Health, (uint)link.Status.WindowBytes]);
    }

    private static byte[] TakeSlots(MemberFrame kind, List<uint> slots)
    {
        var count = Math.Min(slots.Count, SharingWire.MaxSlotsPerFrame);
        var frame = SharingWire.EncodeSlots(kind, CollectionsMarshal.AsSpan(slots)[..count]);
        slots.RemoveRange(0, count);
        return frame;
    }

    private int Discard(Link link)
    {
        link.IsDiscarding = true;
        return Drop(link, static _ => true).Count;
    }

    private List<Item> Drop(Link link, Predicate<Item> isSelected)
    {
        var dropped = Withdraw(link, isSelected);
        dropped.ForEach(item => Count(item, -1));
        return dropped;
    }

    /// <summary>The core's record of one connection to a producer.</summary>
    internal class Link(PeerId producer, MemberLease lease)
    {
        public PeerId Producer { get; } = producer;

        public MemberLease Lease { get; } = lease;

        /// <summary>Whether the producer has announced that it understands more than acknowledgements, which release 0.3 does not.</summary>
        public bool AcceptsReports { get; set; }

        /// <summary>The slots that are finished or skipped, and not reported yet.</summary>
        public List<uint> Acknowledgements { get; } = [];

        /// <summary>The slots that have failed for the first time, and are not reported yet.</summary>
        public List<uint> Failed { get; } = [];

        /// <summary>The unreadable slots that block their keys, and are not reported yet.</summary>
        public List<uint> Unreadable { get; } = [];

        /// <summary>The rest of the answer to a recall, or null if none is due.</summary>
        public List<uint>? Returned { get; set; }

        /// <summary>The messages whose turn has come while the lease was expired. They belong to no chain.</summary>
        public List<Item> Held { get; } = [];

        /// <summary>The latest status that the producer has been sent.</summary>
        public (MemberHealth Health, long WindowBytes) Status { get; set; }

        public int UnfinishedCount { get; set; }

        public long UnfinishedBytes { get; set; }

        public bool IsClosed { get; set; }

        /// <summary>Whether the link has only running messages, and gets no others.</summary>
        public bool IsDiscarding { get; set; }

        public bool MustReportLeaving { get; set; }
    }
}
