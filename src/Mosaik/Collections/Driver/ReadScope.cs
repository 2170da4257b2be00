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
    private long _startRound;

    public static ReadScope? Current => IsInUse ? Ambient.Value : null;

    public long StartRound => Volatile.Read(ref _startRound);

    /// <summary>Starts a scope for the rest of the calling async method. The scope takes effect with <see cref="PrepareAsync"/>.</summary>
    /// <param name="startRound">An earlier value of <see cref="ReadBarrier.LastStartedRound"/> to which the scope is backdated, or null.</param>
    public static ReadScope Begin(long? startRound = null)
    {
        IsInUse = true;
        return Ambient.Value = new ReadScope { _startRound = startRound ?? ReadBarrier.LastStartedRound };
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
        await WaitAsync(barriers, cancellationToken).ConfigureAwait(false);
        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <summary>Makes the following reads see every write that was acknowledged before this call. The method is thread-safe and never throws.</summary>
    public Task RestartAsync(CancellationToken cancellationToken)
    {
        long previous;
        do
            previous = StartRound;
        while (Interlocked.CompareExchange(ref _startRound, ReadBarrier.LastStartedRound, previous) != previous);
        if (_profile is not { } profile)
            return Task.CompletedTask;
        if (Interlocked.CompareExchange(ref _profile, profile.AfterRestart, profile) == profile) // a scope that has just ended must stay ended
            profile.RecordRun();
        return profile.AfterRestart.Predict() is [_, ..] barriers ? WaitAsync(barriers, cancellationToken) : Task.CompletedTask;
    }

    /// <summary>Ends the scope, also for the tasks and timers that have captured it.</summary>
    public void Dispose() => SwitchTo(null);

    // A failed wait must not fail work that turns out to read nothing. A read detects the failure itself.
    private async Task WaitAsync(ReadBarrier[] barriers, CancellationToken cancellationToken)
    {
        Task waits = Task.WhenAll(barriers.Where(barrier => barrier.MustWait(StartRound)).Select(barrier => barrier.TryWaitAsync(cancellationToken).AsTask()));
        await waits.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    private void SwitchTo(ReadProfile? profile)
    {
        _profile?.RecordRun();
        _profile = profile;
    }
}
