using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// Raft messages of one bond that wait for the group's loop, bounded in number and bytes (docs/protocol/groups.md#limits-of-a-bond). The
/// bond's reader adds them, the loop takes them.
/// </summary>
internal sealed class BondInbox(GroupContext context)
{
    /// <summary>Messages that may wait.</summary>
    internal const int Capacity = 1024;

    /// <summary>Bytes of them above which reading stops until the loop has caught up.</summary>
    internal const long MaxBytes = 64L * 1024 * 1024;

    private readonly Mailbox<InboundMessage> _messages = new(Capacity, context.Scheduler);
    private readonly Signal _room = new(context.Scheduler, context.TimeProvider);
    private long _bytes;
    private bool _isClosed;

    /// <summary>Whether the loop has something to take.</summary>
    public bool HasMessages => _messages.Count > 0;

    /// <summary>Whether the reader has to wait before it goes on.</summary>
    public bool IsFull => Volatile.Read(ref _bytes) > MaxBytes;

    /// <summary>Whether the reader waits, or will with the next message.</summary>
    public bool HasNoRoom => IsFull || _messages.Count >= Capacity;

    /// <summary>Takes a message; to be released.</summary>
    public bool TryTake([MaybeNullWhen(false)] out InboundMessage message)
    {
        if (!_messages.TryRead(out message))
            return false;
        if (Interlocked.Add(ref _bytes, -message.Bytes.Length) <= MaxBytes)
            _room.Set();
        return true;
    }

    /// <summary>Adds a message; false if there are too many.</summary>
    public bool TryAdd(in InboundMessage message)
    {
        Interlocked.Add(ref _bytes, message.Bytes.Length);
        if (_messages.TryPost(message))
            return true;
        Interlocked.Add(ref _bytes, -message.Bytes.Length);
        return false;
    }

    /// <summary>Adds a message as soon as there is a place; false if nobody takes any more.</summary>
    public ValueTask<bool> AddAsync(in InboundMessage message)
    {
        Interlocked.Add(ref _bytes, message.Bytes.Length);
        return _messages.PostAsync(message);
    }

    /// <summary>Waits until the reader may go on.</summary>
    public async ValueTask WaitForRoomAsync()
    {
        while (IsFull && !Volatile.Read(ref _isClosed))
            await _room.WaitAsync().ConfigureAwait(false);
    }

    /// <summary>The bond has ended: nothing more is added, and nobody waits.</summary>
    public void Close()
    {
        Volatile.Write(ref _isClosed, true);
        _messages.Complete();
        _room.Set();
    }
}
