using System.Buffers;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// What a publish asks for once the lock is left: writers to wake, subscriptions to drop, misses to count. Waking costs
/// no allocation: what does not fit inside waits in a pooled array. Filled once, run once, never copied.
/// </summary>
internal struct PublishEffects
{
    private const int FirstOverflow = 16;

    private Backlog? _first;
    private bool _isLent;
    private IBacklogOwner[]? _wakeMore;
    private int _wakeMoreCount;
    private List<IBacklogOwner>? _drop;

    /// <summary>How many subscriptions miss the datum for lag and stay.</summary>
    public int Skipped { get; set; }

    /// <summary>Whether nobody was meant to get the datum.</summary>
    public bool IsUndelivered { get; set; }

    /// <summary>Whether a writer is to be woken.</summary>
    public readonly bool Wakes => _first is not null;

    /// <summary>Notes a writer to wake.</summary>
    public void Wake(Backlog backlog)
    {
        if (_first is null)
        {
            _first = backlog;
            return;
        }

        _wakeMore ??= ArrayPool<IBacklogOwner>.Shared.Rent(FirstOverflow);
        if (_wakeMoreCount == _wakeMore.Length)
        {
            var larger = ArrayPool<IBacklogOwner>.Shared.Rent(_wakeMoreCount * 2);
            _wakeMore.AsSpan().CopyTo(larger);
            ArrayPool<IBacklogOwner>.Shared.Return(_wakeMore, clearArray: true);
            _wakeMore = larger;
        }

        _wakeMore[_wakeMoreCount++] = backlog.Owner;
    }

    /// <summary>The sender offers to write in the place of one of these writers. Call under the lock of the publish.</summary>
    public void StandIn(TimeSpan now) => _isLent = _first?.TryLend(now) == true;

    /// <summary>Notes a subscription to drop.</summary>
    public void Drop(IBacklogOwner owner) => (_drop ??= []).Add(owner);

    /// <summary>Does it. Call outside the lock.</summary>
    public void Run()
    {
        // The others first: they can work while the caller does.
        if (_wakeMore is { } more)
        {
            foreach (var owner in more.AsSpan(0, _wakeMoreCount))
                owner.Wake();
            ArrayPool<IBacklogOwner>.Shared.Return(more, clearArray: true);
            _wakeMore = null;
        }

        if (_isLent)
            _first?.Owner.WriteLent();
        else
            _first?.Owner.Wake();
        if (_drop is null)
            return;
        foreach (var owner in _drop)
            owner.DropLagging();
    }
}
