namespace Mosaik.Collections.Driver;

/// <summary>
/// Makes the synchronous reads of one unit of work, such as a web request, see every write that was acknowledged before the scope began.
/// Whatever tells the application about another process's work either begins a scope (a request, job or call) or restarts the current scope
/// (a lock, reply or message). The scope flows with the execution context. A data type calls <see cref="Enforce"/> before each application read.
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
    private long _helperRound = -1; // like _startRound, but a failed wait for it never fails a read
    private long _messageRound = -1; // like _helperRound, but its wait ends early in an outage
    private int _userCount = 1;
    private volatile bool _toleratesOutages;
    private bool _isListener; // a broadcast began this scope, so a helper must not make its reads throw
    private ReadScope? _listener; // the listener's scope that this scope hides

    public static ReadScope? Current => IsInUse ? Ambient.Value : null;

    public long StartRound => Volatile.Read(ref _startRound);

    /// <summary>Whether the scope covers only the method that began it, which may be a helper of the code that reads.</summary>
    public bool IsImplicit { get; private init; }

    /// <summary>
    /// Whether a read returns local data if no leader confirms it, unless a lock retains the scope. This is for code that works without a
    /// quorum, and has no class that could allow stale reads.
    /// </summary>
    public bool ToleratesOutages { get => _toleratesOutages; set => _toleratesOutages = value; }

    public bool HasEnded => Volatile.Read(ref _userCount) == 0;

    private long DueRound => Math.Max(StartRound, Volatile.Read(ref _helperRound));

    /// <summary>Starts a scope for the rest of the calling async method. The scope takes effect with <see cref="PrepareAsync"/>.</summary>
    /// <param name="startRound">An earlier value of <see cref="ReadBarrier.LastStartedRound"/> to which the scope is backdated, or null.</param>
    public static ReadScope Begin(long? startRound = null) => Enter(new() { _startRound = startRound ?? ReadBarrier.LastStartedRound });

    /// <summary>
    /// Returns the caller's scope, so that it can be restarted. A caller outside any scope, such as a background service, gets a scope for the
    /// rest of its async method, which has no effect before the restart. An async method cannot do that on behalf of its caller.
    /// </summary>
    /// <param name="profile">The profile of a new scope.</param>
    /// <param name="toleratesOutages">The <see cref="ToleratesOutages"/> of a new scope.</param>
    public static ReadScope GetOrBegin(ReadProfile profile, bool toleratesOutages = false) =>
        Current is { HasEnded: false } scope && (toleratesOutages || !scope._isListener) ? scope : BeginInactive(profile, toleratesOutages);

    /// <summary>Like <see cref="GetOrBegin"/>, but locks and explicit restarts do not share a new scope.</summary>
    public static ReadScope GetOrBeginForListener(ReadProfile profile) =>
        Current is { HasEnded: false } scope ? scope : BeginInactive(profile, toleratesOutages: true, isListener: true);

    /// <summary>Like <see cref="GetOrBegin"/>, but the scope lasts at least until the result is disposed, even if its request ends earlier.</summary>
    /// <param name="profile">The profile of a new scope, or null to return null instead of a new scope.</param>
    public static ReadScope? Retain(ReadProfile? profile) =>
        Current is { _isListener: false } scope && scope.TryAddUser() ? scope : profile is null ? null : BeginInactive(profile, toleratesOutages: false);

    /// <summary>Returns when the barrier's replica is current enough for the caller's scope, if there is a scope.</summary>
    /// <exception cref="CollectionOfflineException">No leader confirmed the state in time.</exception>
    public static void Enforce(ReadBarrier barrier)
    {
        var scope = Current;
        if (scope?._profile is not { } profile)
        {
            if (scope is null or { HasEnded: true })
                barrier.OnUnscopedRead();
            return;
        }

        var (dueRound, messageRound) = (scope.DueRound, Volatile.Read(ref scope._messageRound));
        var mustWait = barrier.MustWait(Math.Max(dueRound, messageRound));
        profile.RecordRead(barrier, mustWait); // before blocking, so that the next request already waits without a thread
        if (!mustWait)
            return;
        var isOnlyForListener = !barrier.MustWait(scope.StartRound);
        try
        {
            if (barrier.MustWait(dueRound))
                barrier.Wait(throwsOnFailure: !isOnlyForListener && (!scope.ToleratesOutages || Volatile.Read(ref scope._userCount) > 1));
            else
                barrier.WaitForMessage(messageRound);
        }
        catch (CollectionClosedException) when (isOnlyForListener)
        {
            // The node is stopping, and the listener may still read the last state.
        }
    }

    /// <summary>Like <see cref="WaitAsync"/>, but for the writes that preceded a message.</summary>
    public static async Task WaitForMessageAsync(ReadBarrier[] barriers, long round, CancellationToken cancellationToken)
    {
        if (barriers is not [])
            await Task.WhenAll(barriers.Select(barrier => barrier.WaitForMessageAsync(round, cancellationToken))).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    /// <summary>Attributes the following reads to a profile, and waits for the reads that it predicts. Null allows stale reads.</summary>
    public async Task PrepareAsync(ReadProfile? profile, CancellationToken cancellationToken)
    {
        SwitchTo(profile);
        if (profile?.Predict() is not [_, ..] barriers)
            return;
        await StartWaits(barriers, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellationToken.ThrowIfCancellationRequested();
    }

    /// <summary>Makes the following reads see every write that was acknowledged before this call. The method is thread-safe and never throws.</summary>
    public Task RestartAsync(CancellationToken cancellationToken)
    {
        var round = ReadBarrier.LastStartedRound;
        var restart = WaitAsync(Restart(ref _startRound, round), cancellationToken);
        return _listener is null ? restart : Task.WhenAll(restart, _listener.WaitAsync(_listener.Restart(ref _listener._helperRound, round), cancellationToken));
    }

    /// <summary>Like a restart, but for the writes that preceded a round, and without making any read fail in an outage.</summary>
    public Task RestartForMessageAsync(long round, CancellationToken cancellationToken) =>
        WaitForMessageAsync(Restart(ref _messageRound, round), round, cancellationToken);

    /// <summary>Never throws, because a failed wait must not fail work that turns out to read nothing. A read detects the failure itself.</summary>
    public async Task WaitAsync(ReadBarrier[] barriers, CancellationToken cancellationToken) =>
        await StartWaits(barriers, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);

    /// <summary>Ends the scope unless it is still retained, also for the tasks and timers that have captured it. Each user calls this once.</summary>
    public void Dispose()
    {
        if (Interlocked.Decrement(ref _userCount) == 0)
            SwitchTo(null);
    }

    // Every replica is current enough for round -1.
    private static ReadScope BeginInactive(ReadProfile profile, bool toleratesOutages, bool isListener = false) =>
        Enter(new()
        {
            _startRound = -1,
            _profile = profile.AfterRestart,
            IsImplicit = true,
            ToleratesOutages = toleratesOutages,
            _isListener = isListener,
            _listener = !isListener && Current is { _isListener: true } listener ? listener : null,
        });

    private static ReadScope Enter(ReadScope scope)
    {
        IsInUse = true;
        return Ambient.Value = scope;
    }

    /// <summary>Raises one of the scope's rounds, and returns the barriers that the following reads will probably need.</summary>
    private ReadBarrier[] Restart(ref long start, long round)
    {
        long previous;
        do
            previous = Volatile.Read(ref start);
        while (Interlocked.CompareExchange(ref start, Math.Max(previous, round), previous) != previous);
        if (_profile is not { } profile)
            return [];
        if (Interlocked.CompareExchange(ref _profile, profile.AfterRestart, profile) == profile) // a scope that has just ended must stay ended
            profile.RecordRun();
        return profile.AfterRestart.Predict();
    }

    // Most work reads one database, and then awaits that barrier's own task.
    private Task StartWaits(ReadBarrier[] barriers, CancellationToken cancellationToken)
    {
        Task? waits = null;
        foreach (var barrier in barriers)
        {
            if (!barrier.MustWait(DueRound))
                continue;
            Task wait = barrier.TryWaitAsync(cancellationToken);
            waits = waits is null ? wait : Task.WhenAll(waits, wait);
        }

        return waits ?? Task.CompletedTask;
    }

    private bool TryAddUser()
    {
        while (Volatile.Read(ref _userCount) is > 0 and var count)
        {
            if (Interlocked.CompareExchange(ref _userCount, count + 1, count) == count)
                return true;
        }

        return false;
    }

    private void SwitchTo(ReadProfile? profile)
    {
        _profile?.RecordRun();
        _profile = profile;
    }
}
