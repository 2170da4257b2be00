using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// Assigns sequence numbers to a node's broadcast messages, and keeps a replay buffer for listeners that connect late or reconnect
/// (docs/protocol/streams.md#broadcasts).
/// </summary>
/// <param name="session">A random id that distinguishes this sender's sequence numbers from those of earlier senders on the same node.</param>
internal sealed class BroadcastSenderCore(ulong session)
{
    public const int MaxReplayMessages = 4096;
    public const int MaxReplayBytes = 1024 * 1024;

    /// <summary>The maximum age of a message in the replay buffer.</summary>
    public static readonly TimeSpan MaxReplayAge = TimeSpan.FromSeconds(30);

    private readonly Queue<(ArraySegment<byte> Message, TimeSpan SentAt, PeerId[]? To)> _replayBuffer = new();
    private long _replayBytes;
    private ulong _lastSequence;
    private TimeSpan _lastTrimmedSentAt, _lastSentAt;

    /// <summary>
    /// Higher replay buffer limits that apply right after the broadcast is opened, while the first listeners may still be connecting.
    /// </summary>
    public (TimeSpan Until, int MaxMessages, long MaxBytes) JoinLimits { get; init; }

    /// <summary>Receives each message that has left the replay buffer.</summary>
    public Action<ArraySegment<byte>>? OnDiscarded { get; init; }

    /// <summary>Returns whether a message was sent within <see cref="MaxReplayAge"/>.</summary>
    public bool HasRecentMessages(TimeSpan now) => _lastSequence > 0 && now - _lastSentAt <= MaxReplayAge;

    /// <summary>Assigns the next sequence number to a message, and adds it to the replay buffer.</summary>
    /// <param name="message">The payload, preceded by space for the header. The array is retained.</param>
    /// <param name="now">The time.</param>
    /// <param name="recipients">The peers to which the message may be replayed, or null for all peers.</param>
    public void Append(ArraySegment<byte> message, TimeSpan now, PeerId[]? recipients = null)
    {
        _lastSentAt = now;
        new BroadcastHeader(BroadcastFrameKind.Message, ++_lastSequence).Write(message);
        _replayBuffer.Enqueue((message, now, recipients));
        _replayBytes += message.Count;
        Trim(now);
    }

    /// <summary>
    /// Returns the first frames of a new connection: an Opening header, followed by the replayed messages. The header has the sequence
    /// number and age of the newest message that has left the replay buffer, so that the listener can tell whether it has missed messages.
    /// </summary>
    /// <param name="now">The time.</param>
    /// <param name="listener">The listener's id, to omit messages addressed to other peers.</param>
    public List<byte[]> CreatePreamble(TimeSpan now, PeerId listener)
    {
        Trim(now);
        var sequence = _lastSequence - (ulong)_replayBuffer.Count;
        var age = sequence == 0 ? TimeSpan.Zero : now - _lastTrimmedSentAt;
        List<byte[]> messages = [new BroadcastHeader(BroadcastFrameKind.Opening, sequence, age, session).Encode()];
        foreach (var (message, sentAt, recipients) in _replayBuffer)
        {
            sequence++;
            if (recipients is null || recipients.Contains(listener))
                messages.Add(new BroadcastHeader(BroadcastFrameKind.Replay, sequence, Age: now - sentAt)
                    .Encode(payload: message.AsSpan(BroadcastHeader.MessageHeaderLength)));
        }

        return messages;
    }

    /// <summary>Returns the final message of a connection that closes gracefully.</summary>
    /// <param name="isComplete">
    /// True if the listener was sent every message addressed to it. The final message then has
    /// sequence number 0, so that the listener reports no gap.
    /// </param>
    public byte[] CreateDepartureFrame(bool isComplete = false) =>
        new BroadcastHeader(BroadcastFrameKind.Departure, isComplete ? 0 : _lastSequence).Encode();

    /// <summary>Discards the oldest messages until the replay buffer is within its limits.</summary>
    public void Trim(TimeSpan now)
    {
        var (maxMessages, maxBytes) = now < JoinLimits.Until
            ? (Math.Max(JoinLimits.MaxMessages, MaxReplayMessages), Math.Max(JoinLimits.MaxBytes, MaxReplayBytes))
            : (MaxReplayMessages, MaxReplayBytes);
        while (_replayBuffer.TryPeek(out var oldest)
            && (_replayBuffer.Count > maxMessages || _replayBytes > maxBytes || now - oldest.SentAt > MaxReplayAge))
        {
            _replayBuffer.Dequeue();
            _replayBytes -= oldest.Message.Count;
            _lastTrimmedSentAt = oldest.SentAt;
            OnDiscarded?.Invoke(oldest.Message);
        }

        Invariant.Holds((ulong)_replayBuffer.Count <= _lastSequence && _replayBytes >= 0 && _replayBytes <= maxBytes);
    }
}
