using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Limits the total duration of an exchange, and optionally the time without progress. It provides a cancellation token, and distinguishes
/// a timeout from cancellation by the caller.
/// </summary>
/// <remarks>Expiry is raised as <see cref="MosaikTimeoutException"/>, never as a cancellation.</remarks>
internal sealed class Deadline : IDisposable
{
    /// <summary>The number of bytes that must be received, or accepted by the transport, to count as progress.</summary>
    internal const int ProgressBytes = 16 * 1024;

    private const int NotExpired = 0, TotalTimeoutExpired = 1, StallTimeoutExpired = 2;

    /// <summary>BCL timers support at most about 49 days. Longer limits are effectively infinite, and are clamped.</summary>
    private static readonly TimeSpan MaxTimerDelay = TimeSpan.FromDays(40);

    private static readonly TimerCallback TotalTimeoutCallback = static self => ((Deadline)self!).Expire(TotalTimeoutExpired);
    private static readonly TimerCallback StallTimeoutCallback = static self => ((Deadline)self!).Expire(StallTimeoutExpired);

    private readonly CancellationTokenSource _source;
    private readonly ITimer _totalTimer;
    private readonly ITimer? _stallTimer;
    private readonly TimeSpan _totalTimeout;
    private readonly TimeSpan _stallTimeout;
    private readonly string _phase;
    private readonly PeerId? _peer;
    private long _bytesSinceProgress;
    private int _expiryKind;

    /// <summary>Starts the deadline's timers.</summary>
    /// <param name="timeProvider">The clock.</param>
    /// <param name="timeout">The maximum total duration.</param>
    /// <param name="phase">A description of the operation, for the exception message.</param>
    /// <param name="peer">The peer that the operation waits for.</param>
    /// <param name="stallTimeout">The maximum time without progress, or null for no limit.</param>
    /// <param name="cancellationToken">The caller's token.</param>
    public Deadline(
        TimeProvider timeProvider,
        TimeSpan timeout,
        string phase,
        PeerId? peer = null,
        TimeSpan? stallTimeout = null,
        CancellationToken cancellationToken = default)
    {
        CallerToken = cancellationToken;
        _source = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Token = _source.Token;
        _totalTimeout = timeout;
        _phase = phase;
        _peer = peer;
        _totalTimer = timeProvider.StartCallerTimer(TotalTimeoutCallback, this, Clamp(timeout));
        if (stallTimeout is { } stall)
        {
            _stallTimeout = stall;
            _stallTimer = timeProvider.StartCallerTimer(StallTimeoutCallback, this, stall);
        }
    }

    /// <summary>Cancelled by the caller or by expiry.</summary>
    public CancellationToken Token { get; }

    public CancellationToken CallerToken { get; }

    /// <summary>Whether the deadline has expired. False if the caller has also cancelled, because cancellation takes precedence.</summary>
    public bool IsExpired => Volatile.Read(ref _expiryKind) != NotExpired && !CallerToken.IsCancellationRequested;

    /// <summary>The close code for a link whose deadline expires. Null means the protocol's timeout code.</summary>
    public CloseCode? TimeoutCloseCode { get; init; }

    /// <summary>Runs an operation under a deadline, and throws <see cref="MosaikTimeoutException"/> if the deadline expires.</summary>
    public static async ValueTask<T> RunAsync<T>(
        TimeProvider timeProvider,
        TimeSpan timeout,
        string phase,
        PeerId? peer,
        Func<CancellationToken, ValueTask<T>> body,
        CancellationToken cancellationToken)
    {
        using var deadline = new Deadline(timeProvider, timeout, phase, peer, stallTimeout: null, cancellationToken);
        try
        {
            return await body(deadline.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException e) when (deadline.IsExpired)
        {
            throw deadline.ToException(e);
        }
    }

    /// <summary>Restarts the stall timer for the next step of an exchange.</summary>
    public void StartStep()
    {
        Volatile.Write(ref _bytesSinceProgress, 0);
        _stallTimer?.Change(_stallTimeout, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Records transferred bytes, and restarts the stall timer once they reach <see cref="ProgressBytes"/>.</summary>
    public void OnProgress(int bytes)
    {
        if (_stallTimer is null || Interlocked.Add(ref _bytesSinceProgress, bytes) < ProgressBytes)
            return;
        StartStep();
    }

    public MosaikTimeoutException ToException(Exception? cause = null) =>
        new(_phase, _peer, Volatile.Read(ref _expiryKind) == TotalTimeoutExpired ? _totalTimeout : _stallTimeout, cause);

    public void Dispose()
    {
        _totalTimer.Dispose();
        _stallTimer?.Dispose();
        _source.Dispose();
    }

    private static TimeSpan Clamp(TimeSpan timeout) => TimeSpan.FromTicks(Math.Clamp(timeout.Ticks, 0, MaxTimerDelay.Ticks));

    private void Expire(int kind)
    {
        if (Interlocked.CompareExchange(ref _expiryKind, kind, NotExpired) != NotExpired)
            return;
        try
        {
            _source.Cancel();
        }
        catch (ObjectDisposedException)
        {
            // The deadline was disposed while the timer was firing.
        }
    }
}
