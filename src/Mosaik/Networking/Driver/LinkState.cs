using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>
/// The state that the sending and receiving halves of a link (a connection with one message stream) share. It closes the connection and
/// translates failures into exceptions. The link's owner, the component that uses it, can close it through a cancellation token.
/// </summary>
internal sealed class LinkState
{
    /// <summary>The number of similar samples after which the observer's moving average has converged.</summary>
    private const int SamplesUntilSteady = 32;

    private static readonly TimeSpan RttInterval = TimeSpan.FromMilliseconds(250), SteadyRttInterval = TimeSpan.FromSeconds(4);
    private static readonly TimeSpan MinRttChange = TimeSpan.FromMilliseconds(1);

    private readonly Lock _lock = new();
    private readonly CancellationToken _ownerToken;
    private readonly CancellationTokenRegistration _ownerRegistration;
    private CloseCode? _localCloseCode;
    private bool _isOwnerCancelled;

    // 0 means that no sample was taken yet, so a timestamp of 0 is stored as 1.
    private long _rttSampledAt, _rttReportedAt, _similarSampleCount;
    private TimeSpan _referenceRtt;

    public LinkState(
        LinkContext context,
        WireProtocol protocol,
        ITransportConnection connection,
        ITransportStream stream,
        CancellationToken ownerToken)
    {
        Context = context;
        Protocol = protocol;
        Connection = connection;
        Stream = stream;
        ViolationCode = protocol.ViolationCode;
        _ownerToken = ownerToken;

        // The callback runs immediately if the token is already cancelled.
        _ownerRegistration = ownerToken.UnsafeRegister(static self => ((LinkState)self!).OnOwnerCancelled(), this);
    }

    public LinkContext Context { get; }

    public WireProtocol Protocol { get; }

    public ITransportConnection Connection { get; }

    public ITransportStream Stream { get; }

    public PeerId RemoteId => Connection.RemoteId;

    /// <summary>The close code used when the peer sends an invalid frame or an undecodable message.</summary>
    public CloseCode ViolationCode { get; set; }

    /// <summary>Whether the owner's token has cancelled the link.</summary>
    public bool IsCancelled => Volatile.Read(ref _isOwnerCancelled);

    /// <summary>The code with which this side closed the link, or null.</summary>
    public CloseCode? LocalCloseCode
    {
        get
        {
            lock (_lock)
                return _localCloseCode;
        }
    }

    /// <summary>Unregisters from the owner's token after the link has closed.</summary>
    public void UnregisterOwnerToken() => _ownerRegistration.Unregister();

    /// <summary>Closes immediately and discards queued data. Only the first close has an effect.</summary>
    public void Abort(CloseCode code)
    {
        if (TryStartClose(code))
            Connection.Abort(code, code.Name);
    }

    /// <summary>Marks the link as closing. Returns false if this side has already closed it.</summary>
    public bool TryStartClose(CloseCode code)
    {
        lock (_lock)
        {
            if (_localCloseCode is not null)
                return false;
            _localCloseCode = code;
            return true;
        }
    }

    /// <summary>Closes the link because of a protocol violation, and records it in the metrics and the log.</summary>
    public void AbortForViolation(string reason, CloseCode code)
    {
        Abort(code);
        Context.OnRefused(reason, RemoteId, Connection.Alpn);
    }

    /// <summary>Reports the round-trip time to the observer, at most every 250 ms.</summary>
    /// <remarks>Each report wakes the discovery loop, so a steady round-trip time is reported only every 4 seconds.</remarks>
    public void SampleRtt()
    {
        if (Context.RttObserver is not { } observer)
            return;
        var now = Context.TimeProvider.GetTimestamp();
        var lastSampledAt = Volatile.Read(ref _rttSampledAt);
        if (lastSampledAt != 0 && Context.TimeProvider.GetElapsedTime(lastSampledAt, now) < RttInterval)
            return;
        var wonRace = Interlocked.CompareExchange(ref _rttSampledAt, now == 0 ? 1 : now, lastSampledAt) == lastSampledAt;
        if (!wonRace || Connection.Rtt is not { } rtt)
            return;
        if ((rtt - _referenceRtt).Duration() > TimeMath.Max(MinRttChange, _referenceRtt / 16))
            (_referenceRtt, _similarSampleCount) = (rtt, 0);
        if (++_similarSampleCount > SamplesUntilSteady && Context.TimeProvider.GetElapsedTime(_rttReportedAt, now) < SteadyRttInterval)
            return;
        _rttReportedAt = now;
        observer(RemoteId, rtt);
    }

    /// <summary>
    /// Converts an operation's failure into the exception for its caller. Also closes the link if the operation was cancelled, the deadline
    /// expired, or the peer aborted the stream.
    /// </summary>
    public Exception TranslateException(LinkPhase phase, Exception error, Deadline? deadline, CancellationToken callerToken)
    {
        if (error is OperationCanceledException)
        {
            if (deadline is { IsExpired: true })
            {
                Abort(deadline.TimeoutCloseCode ?? Protocol.TimeoutCode);
                return deadline.ToException(error);
            }

            Abort(CloseCode.Cancelled);
            var token = deadline?.CallerToken ?? callerToken;
            return new OperationCanceledException("The operation on the link was cancelled.", error, token);
        }

        if (IsCancelled)
        {
            return Context.Termination.IsCancellationRequested // the whole node is stopping
                ? new NetworkClosedException(error)
                : new OperationCanceledException("The link was cancelled by the component that owns it.", error, _ownerToken);
        }

        if (error is not TransportException transportError)
            return new LinkException(phase, LinkErrorKind.Unknown, RemoteId, error.Message, null, error);
        if (transportError.Kind is TransportErrorKind.StreamReset or TransportErrorKind.StreamStopped)
        {
            Abort(CloseCode.UnexpectedClose);
            return new LinkException(
                phase, LinkErrorKind.UnexpectedClose, RemoteId, $"{RemoteId:N} aborted its side of the link.", null, error);
        }

        return CreateClosedException(phase, transportError.CloseInfo ?? Connection.CloseInfo, error);
    }

    public Exception CreateClosedException(LinkPhase phase, TransportCloseInfo? info, Exception? cause = null)
    {
        if (info is { Kind: TransportCloseKind.Local } && Context.Termination.IsCancellationRequested)
            return new NetworkClosedException(cause);
        var description = info?.ToString() ?? "lost";
        return new LinkException(
            phase, LinkErrorKind.Io, RemoteId, $"The link to {RemoteId:N} was {description}.", info?.RemoteCode, cause);
    }

    private void OnOwnerCancelled()
    {
        // Set the flag before closing, so that pending operations report their failure as a cancellation.
        Volatile.Write(ref _isOwnerCancelled, true);
        Abort(CloseCode.Cancelled);
    }
}
