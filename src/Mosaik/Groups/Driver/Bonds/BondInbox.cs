using System.Diagnostics.CodeAnalysis;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds;

/// <summary>
/// A queue of the Raft messages received on one bond (the connection to another member), bounded by count and total size
/// (docs/protocol/groups.md#limits-of-a-bond). The bond's reader adds messages, and the group's event loop dequeues them.
/// </summary>
internal sealed class BondInbox(GroupContext context)
{
    internal const int MaxMessages = 1024;

    /// <summary>Above this total size, reading pauses until the loop has caught up.</summary>
    internal const long MaxBytes = 64L * 1024 * 1024;

    private readonly Mailbox<InboundMessage> _messages = new(MaxMessages, context.Scheduler);
    private readonly Signal _spaceAvailable = new(context.Scheduler, context.TimeProvider);
    private long _bytes;
    private bool _isClosed;

    public bool HasMessages => _messages.Count > 0;

    public bool ExceedsByteLimit => Volatile.Read(ref _bytes) > MaxBytes;

    /// <summary>Whether the reader is blocked, or will block on the next message.</summary>
    public bool IsAtCapacity => ExceedsByteLimit || _messages.Count >= MaxMessages;

    /// <summary>Dequeues a message, which the caller must release.</summary>
    public bool TryDequeue([MaybeNullWhen(false)] out InboundMessage message)
    {
        if (!_messages.TryRead(out message))
            return false;
        if (Interlocked.Add(ref _bytes, -message.Bytes.Length) <= MaxBytes)
            _spaceAvailable.Set();
        return true;
    }

    /// <summary>Adds a message, or returns false if <see cref="MaxMessages"/> is reached.</summary>
    public bool TryAdd(in InboundMessage message)
    {
        Interlocked.Add(ref _bytes, message.Bytes.Length);
        if (_messages.TryPost(message))
            return true;
        Interlocked.Add(ref _bytes, -message.Bytes.Length);
        return false;
    }

    /// <summary>Waits for a free slot and adds a message. Returns false if the inbox is closed.</summary>
    public ValueTask<bool> AddAsync(in InboundMessage message)
    {
        Interlocked.Add(ref _bytes, message.Bytes.Length);
        return _messages.PostAsync(message);
    }

    /// <summary>Waits until the total size is within <see cref="MaxBytes"/> or the inbox is closed.</summary>
    public async ValueTask WaitForSpaceAsync()
    {
        while (ExceedsByteLimit && !Volatile.Read(ref _isClosed))
            await _spaceAvailable.WaitAsync().ConfigureAwait(false);
    }

    /// <summary>Rejects further messages and unblocks the reader.</summary>
    public void Close()
    {
        Volatile.Write(ref _isClosed, true);
        _messages.Complete();
        _spaceAvailable.Set();
    }
}
