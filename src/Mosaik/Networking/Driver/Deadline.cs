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

    /// <summary>BCL timers support at most about 49 days. Longer limits are effectively infinite, and are clamped.</summary>
    private static readonly TimeSpan MaxTimerDelay = TimeSpan.FromDays(40);

    private static readonly TimerCallback OnTotal = static self => ((Deadline)self!).Expire(isTotal: true);
    private static readonly TimerCallback OnStall = static self => ((Deadline)self!).Expire(isTotal: false);

    private readonly CancellationTokenSource _source;
    private readonly ITimer _totalTimer;
    private readonly ITimer? _stallTimer;
    private readonly TimeSpan _limit;
    private readonly TimeSpan _stallLimit;
    private readonly string _phase;
    private readonly PeerId? _peer;
    private long _bytes;
    private int _expired;

    /// <summary>Starts the deadline's timers.</summary>
    /// <param name="timeProvider">The clock.</param>
    /// <param name="limit">The maximum total duration.</param>
    /// <param name="phase">A description of the operation, for the exception message.</param>
    /// <param name="peer">The peer that the operation waits for.</param>
    /// <param name="stallLimit">The maximum time without progress, or null for no limit.</param>
    /// <param name="cancellationToken">The caller's token.</param>
    public Deadline(
        TimeProvider timeProvider,
        TimeSpan limit,
        string phase,
        PeerId? peer = null,
        TimeSpan? stallLimit = null,
        CancellationToken cancellationToken = default)
    {
        Caller = cancellationToken;
        _source = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        Token = _source.Token;
        _limit = limit;
        _phase = phase;
        _peer = peer;
        _totalTimer = timeProvider.StartCallerTimer(OnTotal, this, Clamp(limit));
        if (stallLimit is { } stall)
        {
            _stallLimit = stall;
            _stallTimer = timeProvider.StartCallerTimer(OnStall, this, stall);
        }
    }

    /// <summary>Cancelled by the caller or by expiry.</summary>
    public CancellationToken Token { get; }

    /// <summary>The caller's own token.</summary>
    public CancellationToken Caller { get; }

    /// <summary>Whether the deadline has expired. False if the caller has also cancelled, because cancellation takes precedence.</summary>
    public bool IsExpired => Volatile.Read(ref _expired) != 0 && !Caller.IsCancellationRequested;

    /// <summary>The close code for a link whose deadline expires. Null means the protocol's timeout code.</summary>
    public CloseCode? Code { get; init; }

    /// <summary>Runs an operation under a deadline, and throws <see cref="MosaikTimeoutException"/> if the deadline expires.</summary>
    public static async ValueTask<T> RunAsync<T>(
        TimeProvider timeProvider,
        TimeSpan limit,
        string phase,
        PeerId? peer,
        Func<CancellationToken, ValueTask<T>> body,
        CancellationToken cancellationToken)
    {
        using var deadline = new Deadline(timeProvider, limit, phase, peer, null, cancellationToken);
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
        Volatile.Write(ref _bytes, 0);
        _stallTimer?.Change(_stallLimit, Timeout.InfiniteTimeSpan);
    }

    /// <summary>Records transferred bytes, and restarts the stall timer once they reach <see cref="ProgressBytes"/>.</summary>
    public void OnProgress(int bytes)
    {
        if (_stallTimer is null || Interlocked.Add(ref _bytes, bytes) < ProgressBytes)
            return;
        StartStep();
    }

    public MosaikTimeoutException ToException(Exception? cause = null) =>
        new(_phase, _peer, Volatile.Read(ref _expired) == 1 ? _limit : _stallLimit, cause);

    public void Dispose()
    {
        _totalTimer.Dispose();
        _stallTimer?.Dispose();
        _source.Dispose();
    }

    private static TimeSpan Clamp(TimeSpan limit) =>
        limit < TimeSpan.Zero ? TimeSpan.Zero : limit > MaxTimerDelay ? MaxTimerDelay : limit;

    private void Expire(bool isTotal)
    {
        if (Interlocked.CompareExchange(ref _expired, isTotal ? 1 : 2, 0) != 0)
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
