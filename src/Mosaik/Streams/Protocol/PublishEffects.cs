using System.Buffers;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// The side effects of publishing a message, deferred until the producer's lock is released: writers to wake, subscriptions to disconnect
/// and missed messages to count. Each subscription has a backlog of unsent messages, owned by a writer loop. To avoid allocations, the
/// first backlog is stored in a field and the other writers in a pooled array. Use each instance once, and never copy it.
/// </summary>
internal struct PublishEffects
{
    private const int InitialOverflowCapacity = 16;

    private Backlog? _firstBacklog;
    private bool _writesInline;
    private IBacklogOwner[]? _otherWriters;
    private int _otherWriterCount;
    private List<IBacklogOwner>? _writersToDisconnect;

    /// <summary>The number of lagging subscriptions that miss the message but stay connected.</summary>
    public int SkippedCount { get; set; }

    /// <summary>Whether the message had no recipient.</summary>
    public bool IsUndelivered { get; set; }

    /// <summary>Whether a shared subscription has given the message up.</summary>
    public bool HasAbandoned { get; set; }

    public readonly bool HasWritersToWake => _firstBacklog is not null;

    public void AddWriterToWake(Backlog backlog)
    {
        if (_firstBacklog is null)
        {
            _firstBacklog = backlog;
            return;
        }

        _otherWriters ??= ArrayPool<IBacklogOwner>.Shared.Rent(InitialOverflowCapacity);
        if (_otherWriterCount == _otherWriters.Length)
        {
            var newArray = ArrayPool<IBacklogOwner>.Shared.Rent(_otherWriterCount * 2);
            _otherWriters.AsSpan().CopyTo(newArray);
            ArrayPool<IBacklogOwner>.Shared.Return(_otherWriters, clearArray: true);
            _otherWriters = newArray;
        }

        _otherWriters[_otherWriterCount++] = backlog.Owner;
    }

    /// <summary>
    /// Tries to let the publishing thread write the first backlog itself (inline), instead of waking that backlog's writer. The caller must
    /// hold the producer's lock.
    /// </summary>
    public void PreferInlineWrite(TimeSpan now) => _writesInline = _firstBacklog?.TryBeginInlineWrite(now) == true;

    public void AddWriterToDisconnect(IBacklogOwner owner) => (_writersToDisconnect ??= []).Add(owner);

    /// <summary>Applies the effects. The caller must not hold the producer's lock.</summary>
    public void Apply()
    {
        // Wake the other writers first, so that they run in parallel with an inline write.
        if (_otherWriters is { } otherWriters)
        {
            foreach (var owner in otherWriters.AsSpan(0, _otherWriterCount))
                owner.Wake();
            ArrayPool<IBacklogOwner>.Shared.Return(otherWriters, clearArray: true);
            _otherWriters = null;
        }

        if (_writesInline)
            _firstBacklog?.Owner.WriteInline();
        else
            _firstBacklog?.Owner.Wake();
        if (_writersToDisconnect is null)
            return;
        foreach (var owner in _writersToDisconnect)
            owner.DisconnectLagging();
    }
}
