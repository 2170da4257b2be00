using System.Diagnostics;
using System.Runtime.InteropServices;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>What has become of a message on a member.</summary>
internal enum MessageOutcome
{
    /// <summary>The handler has returned, or the member's filter excludes the message.</summary>
    Finished,

    /// <summary>The handler has thrown in each attempt, or the message cannot be read.</summary>
    Skipped,

    /// <summary>The handler has been canceled, so another member must handle the message.</summary>
    Canceled,
}

/// <summary>
/// One member's side of a shared subscription, without I/O (docs/protocol/streams.md#shared-subscriptions). It decides which message runs next, so that
/// the messages of a key run one at a time and in order, and what the member tells each producer.
/// </summary>
/// <remarks>
/// A <i>worker</i> is a loop of the driver that runs one handler at a time. It starts after <see cref="TryStartWorker"/>, alternates
/// <see cref="Take"/> and <see cref="Finish"/>, and exits when <see cref="Take"/> returns null. The caller serializes all calls.
/// </remarks>
internal sealed class MemberCore<T>(bool hasKey, int concurrency, int window, long firstGeneration)
{
    public static readonly TimeSpan MaxRetryDelay = TimeSpan.FromSeconds(30);

    private readonly List<Link> _links = [];
    private readonly Queue<Item> _ready = new();
    private readonly List<Item> _running = [];
    private readonly Dictionary<ulong, Item> _newestByKey = []; // the keys that have unfinished messages; never enumerated
    private long _generation = firstGeneration;
    private int _orphanCount; // the unfinished messages of closed links

    /// <summary>The open links, oldest first.</summary>
    public IReadOnlyList<Link> Links => _links;

    public int WorkerCount { get; private set; }

    public bool IsLeaving { get; private set; }

    /// <summary>Whether a new link may be read. Otherwise, links that close and open again could queue any number of messages.</summary>
    public bool HasRoomForLink => _orphanCount <= window;

    public static TimeSpan GetRetryDelay(TimeSpan first, int attempt) => TimeMath.Min(first * (1 << Math.Min(attempt - 1, 30)), MaxRetryDelay);

    public void Open(Link link)
    {
        (link.IsDiscarding, link.MustReportLeaving) = (IsLeaving, IsLeaving);
        _links.Add(link);
    }

    /// <summary>Closes a link. Its queued messages still run unless the producer delivers them again, because that producer may be gone.</summary>
    public void Close(Link link, bool isRedelivered)
    {
        _links.Remove(link);
        link.IsClosed = true;
        link.IsDiscarding |= isRedelivered;
        _orphanCount += link.UnfinishedCount;
    }

    /// <summary>Gives all later messages a new generation. One number for all producers spares a key with several producers a change per message.</summary>
    public void OnNewGeneration() => _generation++;

    /// <summary>Queues a message, or acknowledges it if it already has an outcome. Returns false if the producer exceeds the window.</summary>
    public bool TryReceive(Item item, MessageOutcome? outcome)
    {
        var link = item.Link;
        if (link.IsDiscarding)
            return true; // the report that this member is leaving returns it
        if (link.UnfinishedCount + link.Acknowledgements.Count >= window || link.UnfinishedBytes >= SharingWire.WindowBytes)
            return false;
        if (outcome is { } known)
        {
            Acknowledge(item, known);
            return true;
        }

        item.Generation = _generation;
        (link.UnfinishedCount, link.UnfinishedBytes) = (link.UnfinishedCount + 1, link.UnfinishedBytes + item.Bytes);
        if (hasKey)
        {
            ref var newest = ref CollectionsMarshal.GetValueRefOrAddDefault(_newestByKey, item.Key, out _);
            (var previous, newest) = (newest, item);
            if (previous is not null)
            {
                previous.Next = item;
                return true;
            }
        }

        _ready.Enqueue(item);
        return true;
    }

    /// <summary>Returns whether the driver must start another worker.</summary>
    public bool TryStartWorker()
    {
        if (WorkerCount >= concurrency || WorkerCount - _running.Count >= _ready.Count)
            return false;
        WorkerCount++;
        return true;
    }

    /// <summary>Returns the worker's next message, or null if the worker must exit.</summary>
    public Item? Take()
    {
        while (_ready.TryDequeue(out var item))
        {
            if (!item.Link.IsDiscarding)
            {
                _running.Add(item);
                CheckInvariants();
                return item;
            }

            Release(item);
        }

        WorkerCount--;
        CheckInvariants();
        return null;
    }

    /// <summary>Records the outcome of a running message. Returns true if its link's sender must be woken.</summary>
    public bool Finish(Item item, MessageOutcome outcome)
    {
        _running.Remove(item);
        Release(item);
        if (item.Link.IsClosed)
            return false;
        Acknowledge(item, outcome);
        return item.Link.Acknowledgements.Count == 1 || outcome == MessageOutcome.Canceled;
    }

    /// <summary>Returns the queued messages of all open links to their producers. The driver must wake all senders.</summary>
    public void Leave()
    {
        IsLeaving = true;
        foreach (var link in _links)
            (link.IsDiscarding, link.MustReportLeaving) = (true, true);
    }

    /// <summary>
    /// Starts no further handler. Returns the producers whose unfinished messages are lost, because no link exists on which to return them.
    /// </summary>
    public List<(PeerId Producer, int Count)> Abort()
    {
        Leave();
        List<Item> lost = [];
        foreach (var first in _running.Concat(_ready))
        {
            for (var item = first; item is not null; item = item.Next)
            {
                if (!item.Link.IsDiscarding)
                    lost.Add(item);
            }
        }

        lost.ForEach(static item => item.Link.IsDiscarding = true);
        return [.. lost.GroupBy(static item => item.Link.Producer).Select(static group => (group.Key, group.Count()))];
    }

    /// <summary>Returns the next frame for a link's producer, or null if there is none.</summary>
    public byte[]? TakeFrame(Link link)
    {
        // Acknowledgements come first, because the report that follows returns every message that it does not list.
        if (link.Acknowledgements.Count > 0)
        {
            var count = Math.Min(link.Acknowledgements.Count, SharingWire.MaxSlotsPerFrame);
            var frame = SharingWire.EncodeSlots(MemberFrame.Acknowledgement, CollectionsMarshal.AsSpan(link.Acknowledgements)[..count]);
            link.Acknowledgements.RemoveRange(0, count);
            return frame;
        }

        if (!link.MustReportLeaving)
            return null;
        link.MustReportLeaving = false;
        return SharingWire.EncodeSlots(MemberFrame.Leaving, [.. _running.Where(item => item.Link == link).Select(static item => item.Slot)]);
    }

    private static void Acknowledge(Item item, MessageOutcome outcome)
    {
        if (outcome == MessageOutcome.Canceled)
            item.Link.MustReportLeaving = true;
        else
            item.Link.Acknowledgements.Add(outcome == MessageOutcome.Skipped ? item.Slot | SharingWire.SkippedFlag : item.Slot);
    }

    private void Release(Item item)
    {
        var link = item.Link;
        (link.UnfinishedCount, link.UnfinishedBytes) = (link.UnfinishedCount - 1, link.UnfinishedBytes - item.Bytes);
        if (link.IsClosed)
            _orphanCount--;
        if (item.Next is { } next)
            _ready.Enqueue(next);
        else if (hasKey)
            _newestByKey.Remove(item.Key);
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(_running.Count <= WorkerCount && WorkerCount <= concurrency && _orphanCount >= 0);
        Invariant.Holds(!hasKey || _newestByKey.Count == _ready.Count + _running.Count, "each key has one message that is ready or running");
    }

    /// <summary>The core's record of one connection to a producer. Only the core changes it.</summary>
    internal class Link(PeerId producer)
    {
        public PeerId Producer { get; } = producer;

        /// <summary>The slots that are finished or skipped, and not reported yet.</summary>
        public List<uint> Acknowledgements { get; } = [];

        public int UnfinishedCount { get; set; }

        public long UnfinishedBytes { get; set; }

        public bool IsClosed { get; set; }

        /// <summary>Whether the link's queued messages must not start.</summary>
        public bool IsDiscarding { get; set; }

        public bool MustReportLeaving { get; set; }
    }

    /// <summary>A received message.</summary>
    internal sealed class Item(Link link, uint slot, ulong key, T value, int bytes)
    {
        public Link Link { get; } = link;

        public uint Slot { get; } = slot;

        public ulong Key { get; } = key;

        public T Value { get; } = value;

        public int Bytes { get; } = bytes;

        public long Generation { get; set; }

        /// <summary>The encoded trace context of the message's writer, if it has one.</summary>
        public byte[]? Trace { get; init; }

        /// <summary>The next message with the same key.</summary>
        public Item? Next { get; set; }
    }
}
