namespace Mosaik.Collections.Driver;

/// <summary>
/// Makes the synchronous reads of one unit of work, such as a web request, see every write that was acknowledged before the scope began.
/// The scope flows with the execution context. A data type takes part by calling <see cref="Enforce"/> before each application read.
/// </summary>
/// <remarks>
/// <see cref="Enforce"/> alone guarantees the result, by blocking. <see cref="PrepareAsync"/> makes blocking rare: it awaits the barriers
/// that similar work has needed before.
/// </remarks>
internal sealed class ReadScope : IDisposable
{
    private static readonly AsyncLocal<ReadScope?> Ambient = new();

    // Spares the reads of a process without scopes the lookup in the execution context.
    private static bool IsInUse;

    private volatile ReadProfile? _profile; // null while stale reads are allowed

    public static ReadScope? Current => IsInUse ? Ambient.Value : null;

    public long StartRound { get; } = ReadBarrier.LastStartedRound;

    /// <summary>Starts a scope for the rest of the calling async method. The scope takes effect with <see cref="PrepareAsync"/>.</summary>
    public static ReadScope Begin()
    {
        IsInUse = true;
        return Ambient.Value = new ReadScope();
    }

    /// <summary>Returns when the barrier's replica is current enough for the caller's scope, if there is a scope.</summary>
    /// <exception cref="CollectionOfflineException">No leader confirmed the state in time.</exception>
    public static void Enforce(ReadBarrier barrier)
    {
        if (Current is not { _profile: { } profile } scope)
            return;
        var mustWait = barrier.MustWait(scope.StartRound);
        profile.RecordRead(barrier, mustWait); // before blocking, so that the next request already waits without a thread
        if (mustWait)
            barrier.Wait();
    }

    /// <summary>Attributes the following reads to a profile, and waits for the reads that it predicts. Null allows stale reads.</summary>
    public async Task PrepareAsync(ReadProfile? profile, CancellationToken cancellationToken)
    {
        SwitchTo(profile);
        if (profile?.Predict() is not [_, ..] barriers)
            return;

        // A failed wait must not fail work that turns out to read nothing. A read detects the failure itself.
        Task waits = Task.WhenAll(barriers.Where(barrier => barrier.MustWait(StartRound)).Select(barrier => barrier.TryWaitAsync(cancellationToken).AsTask()));
        await waits.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <summary>Ends the scope, also for the tasks and timers that have captured it.</summary>
    public void Dispose() => SwitchTo(null);

    private void SwitchTo(ReadProfile? profile)
    {
        _profile?.RecordRun();
        _profile = profile;
    }
}
