using System.Buffers;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// The side effects of publishing a message, deferred until the producer's lock is released: writer loops to wake, subscriptions to
/// disconnect and missed messages to count. To avoid allocations, the first writer is stored in a field and the others in a pooled array.
/// Use each instance once, and never copy it.
/// </summary>
internal struct PublishEffects
{
    private const int InitialOverflowCapacity = 16;

    private Backlog? _first;
    private bool _writesInline;
    private IBacklogOwner[]? _wakeMore;
    private int _wakeMoreCount;
    private List<IBacklogOwner>? _drop;

    /// <summary>The number of lagging subscriptions that miss the message but stay connected.</summary>
    public int Skipped { get; set; }

    /// <summary>Whether the message had no recipient.</summary>
    public bool IsUndelivered { get; set; }

    public readonly bool HasWritersToWake => _first is not null;

    public void Wake(Backlog backlog)
    {
        if (_first is null)
        {
            _first = backlog;
            return;
        }

        _wakeMore ??= ArrayPool<IBacklogOwner>.Shared.Rent(InitialOverflowCapacity);
        if (_wakeMoreCount == _wakeMore.Length)
        {
            var larger = ArrayPool<IBacklogOwner>.Shared.Rent(_wakeMoreCount * 2);
            _wakeMore.AsSpan().CopyTo(larger);
            ArrayPool<IBacklogOwner>.Shared.Return(_wakeMore, clearArray: true);
            _wakeMore = larger;
        }

        _wakeMore[_wakeMoreCount++] = backlog.Owner;
    }

    /// <summary>
    /// Tries to let the publishing thread write the first backlog itself (inline), instead of waking that backlog's writer. The caller must
    /// hold the producer's lock.
    /// </summary>
    public void PreferInlineWrite(TimeSpan now) => _writesInline = _first?.TryBeginInlineWrite(now) == true;

    public void Drop(IBacklogOwner owner) => (_drop ??= []).Add(owner);

    /// <summary>Applies the effects. The caller must not hold the producer's lock.</summary>
    public void Run()
    {
        // Wake the other writers first, so that they run in parallel with an inline write.
        if (_wakeMore is { } more)
        {
            foreach (var owner in more.AsSpan(0, _wakeMoreCount))
                owner.Wake();
            ArrayPool<IBacklogOwner>.Shared.Return(more, clearArray: true);
            _wakeMore = null;
        }

        if (_writesInline)
            _first?.Owner.WriteInline();
        else
            _first?.Owner.Wake();
        if (_drop is null)
            return;
        foreach (var owner in _drop)
            owner.DropLagging();
    }
}
