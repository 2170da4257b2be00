using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>A bounded buffer for the contiguous entries that the leader sends while a follower is catching up.</summary>
internal sealed class CatchUpBuffer(long maxBytes)
{
    private readonly List<AppendEntries> _messages = [];
    private ulong _lastIndex;
    private long _bytes;

    /// <summary>The entry just before the first buffered entry. The catch-up must fetch the log up to this entry.</summary>
    public LogCursor Target { get; private set; }

    public IReadOnlyList<AppendEntries> Messages => _messages;

    /// <summary>The greatest committed index the leader has announced.</summary>
    public LogIndex LeaderCommit { get; private set; }

    /// <summary>Adds a message. A gap or an overflow discards the buffer and moves the target forward.</summary>
    public void Add(in AppendEntries message)
    {
        if (message.LeaderCommit > LeaderCommit)
            LeaderCommit = message.LeaderCommit;
        var isFirst = Target.IsZero;
        var fits = _bytes + message.Entries.Size <= maxBytes;
        if (isFirst || message.Previous.Index.Value != _lastIndex || !fits)
        {
            _messages.Clear();
            _bytes = 0;
            Target = message.Previous;
            if (message.Entries.Size > maxBytes)
            {
                SkipPast(message);
                return;
            }
        }

        _lastIndex = message.EndIndex.Value;
        if (message.Entries.Count == 0)
            return;
        _messages.Add(message with { Entries = message.Entries.Retain() });
        _bytes += message.Entries.Size;
    }

    // A message that is larger than the buffer is dropped. Move the target past it, so that the catch-up fetches its entries too.
    private void SkipPast(in AppendEntries message)
    {
        var lastTerm = message.Previous.Term;
        foreach (var entry in message.Entries)
            lastTerm = entry.Term;
        Target = new LogCursor(lastTerm, message.EndIndex);
        _lastIndex = message.EndIndex.Value;
    }
}
