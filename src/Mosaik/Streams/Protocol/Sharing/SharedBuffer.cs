using Mosaik.Networking.Frames;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>The unfinished messages of a shared subscription, in the order of their writes and by slot. Each operation takes constant time.</summary>
internal sealed class SharedBuffer
{
    private readonly List<SharedEntry> _slots = [];
    private readonly Stack<SharedEntry> _free = new();
    private SharedEntry? _newest;

    public SharedEntry? Oldest { get; private set; }

    public int Count => _slots.Count - _free.Count;

    public long Bytes { get; private set; }

    /// <summary>The number of messages ever added.</summary>
    public long AddedCount { get; private set; }

    /// <summary>The length of the longest prefix of the added messages that has been removed.</summary>
    public long RemovedPrefix => Oldest?.Position ?? AddedCount;

    public SharedEntry Add(SharedFrame frame, ulong key, TimeSpan now)
    {
        if (!_free.TryPop(out var entry))
            _slots.Add(entry = new SharedEntry(_slots.Count));
        frame.AddReference();
        (entry.Frame, entry.Key, entry.AcceptedAt, entry.Position, entry.DeliveryCount) = (frame, key, now, AddedCount++, 0);
        (entry.Bytes, entry.Previous) = (frame.PayloadLength, _newest);
        if (_newest is null)
            Oldest = entry;
        else
            _newest.Next = entry;
        _newest = entry;
        Bytes += entry.Bytes;
        return entry;
    }

    /// <summary>Returns the message in a slot if it has been sent to the member and is unfinished, and otherwise null.</summary>
    public SharedEntry? FindSent(SharedMember member, uint slot) =>
        slot < _slots.Count && _slots[(int)slot] is { IsSent: true } entry && entry.Member == member ? entry : null;

    /// <summary>Removes a message, and passes the entry's reference to its frame to the caller.</summary>
    public SharedFrame Remove(SharedEntry entry)
    {
        if (entry.Previous is null)
            Oldest = entry.Next;
        else
            entry.Previous.Next = entry.Next;
        if (entry.Next is null)
            _newest = entry.Previous;
        else
            entry.Next.Previous = entry.Previous;
        var frame = entry.Frame;
        entry.Clear();
        Bytes -= entry.Bytes;
        _free.Push(entry);
        return frame;
    }

    /// <summary>Lists the messages, oldest first. The caller may remove the current one.</summary>
    public IEnumerable<SharedEntry> Enumerate()
    {
        for (var entry = Oldest; entry is not null;)
        {
            var next = entry.Next;
            yield return entry;
            entry = next;
        }
    }
}
