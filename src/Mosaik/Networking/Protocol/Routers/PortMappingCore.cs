using System.Net;
using Mosaik.Quic;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>
/// Obtains and renews a port mapping, trying PCP, NAT-PMP and UPnP until the router grants one (docs/protocol/routers.md#port-mapping).
/// </summary>
/// <remarks>
/// The class performs no I/O. One request is pending at a time: <see cref="GetRequest"/> returns it, and a response or
/// <see cref="OnNoResponse"/> completes it. An <i>attempt</i> tries each protocol at most once, starting with the one that last succeeded.
/// A mapping is renewed after half of its lifetime.
/// </remarks>
internal sealed class PortMappingCore
{
    /// <summary>The requested lifetime of a mapping. A mapping can outlive a killed process by this long.</summary>
    public static readonly TimeSpan RequestedLifetime = TimeSpan.FromMinutes(10);

    /// <summary>The delay after the first failed attempt. It doubles with each further failure.</summary>
    public static readonly TimeSpan InitialRetryDelay = TimeSpan.FromMinutes(1);

    public static readonly TimeSpan MaxRetryDelay = TimeSpan.FromMinutes(30);

    /// <summary>The minimum lifetime of a granted mapping. A shorter lifetime would need too many renewals.</summary>
    private static readonly TimeSpan MinLifetime = TimeSpan.FromSeconds(10);

    private const int MaxSendsPerDatagram = 3;

    private static readonly TimeSpan InitialDatagramTimeout = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan HttpTimeout = TimeSpan.FromSeconds(3);

    private readonly MappingProtocol[] _protocols;
    private readonly List<string> _refusalReasons = [];   // collected during the current attempt
    private int _protocolIndex;
    private MappingProtocol? _grantingProtocol;               // null while there is no mapping to release
    private Phase _phase;
    private int _timeoutCount;
    private TimeSpan _retryDelay;

    /// <summary>Creates the state machine. Its first request is due immediately.</summary>
    public PortMappingCore(MappingTarget target, RandomSource random)
    {
        var nonce = new byte[Pcp.NonceLength];
        random.Fill(nonce);
        _protocols = [new Pcp(nonce), new NatPmp(), new Upnp(random)];
        Target = target;
    }

    private enum Phase
    {
        Idle,
        Requesting,
        Releasing,
    }

    /// <summary>The router's address, this node's local address, and the address at which peers see this node.</summary>
    public MappingTarget Target { get; private set; }

    /// <summary>The external address that the router forwards to this node, or null.</summary>
    public IPEndPoint? MappedAddress { get; private set; }

    /// <summary>The result of the last attempt: the name of the successful protocol, or each protocol's error.</summary>
    public string OutcomeDescription { get; private set; } = "";

    /// <summary>The time at which the next attempt or renewal is due.</summary>
    public TimeSpan NextAttemptAt { get; private set; }

    public TimeSpan RequestTimeout =>
        ActiveProtocol.CurrentRequest is RouterRequest.Http ? HttpTimeout : InitialDatagramTimeout * (1 << _timeoutCount);

    private MappingProtocol ActiveProtocol => _phase == Phase.Releasing ? _grantingProtocol! : _protocols[_protocolIndex]; // set when releasing

    /// <summary>Returns the request to send now, or null if none is due before <see cref="NextAttemptAt"/>.</summary>
    public RouterRequest? GetRequest(TimeSpan now)
    {
        if (_phase == Phase.Idle && now >= NextAttemptAt)
        {
            _refusalReasons.Clear();
            BeginMapping();
        }

        return _phase == Phase.Idle ? null : ActiveProtocol.CurrentRequest;
    }

    /// <summary>Handles a received datagram. Returns true if it answered the pending request.</summary>
    public bool OnDatagram(TimeSpan now, IPEndPoint sender, ReadOnlySpan<byte> datagram) =>
        _phase != Phase.Idle && sender.Address.Equals(Target.Router) && ApplyStep(now, ActiveProtocol.HandleResponse(sender.Port, datagram));

    public void OnHttpResponse(TimeSpan now, int status, string body) => ApplyStep(now, ActiveProtocol.HandleResponse(status, body));

    /// <summary>Called when the request could not be sent or timed out.</summary>
    public void OnNoResponse(TimeSpan now)
    {
        if (ActiveProtocol.CurrentRequest is RouterRequest.Http || ++_timeoutCount == MaxSendsPerDatagram)
            ApplyStep(now, new MappingStep.Refused("no answer"));
    }

    /// <summary>
    /// Updates the IP address at which peers see this node, between attempts. A change probably means that the router restarted, so the
    /// port is mapped again.
    /// </summary>
    public void OnAddressObserved(IPAddress address)
    {
        if (address.Equals(Target.ObservedAddress))
            return;
        Target = Target with { ObservedAddress = address };
        MappedAddress = null;
        NextAttemptAt = TimeSpan.Zero;
        _retryDelay = TimeSpan.Zero;
    }

    /// <summary>Called at shutdown. The only remaining request, if any, releases the mapping.</summary>
    public void BeginShutdown()
    {
        NextAttemptAt = TimeSpan.MaxValue;
        BeginRelease();
    }

    private void BeginMapping()
    {
        _phase = Phase.Requesting;
        _timeoutCount = 0;
        ActiveProtocol.BeginMapping(Target, (uint)RequestedLifetime.TotalSeconds);
    }

    private void BeginRelease()
    {
        _phase = _grantingProtocol is null ? Phase.Idle : Phase.Releasing;
        _timeoutCount = 0;
        MappedAddress = null;
        _grantingProtocol?.BeginRelease();
    }

    // A step is the protocol's verdict on a response: granted, refused, or another request follows. Null means an unrelated response.
    private bool ApplyStep(TimeSpan now, MappingStep? step)
    {
        if (step is null)
            return false;
        _timeoutCount = 0;
        if (_phase == Phase.Releasing)
            (_phase, _grantingProtocol) = (Phase.Idle, null);
        else if (step is MappingStep.Granted granted)
            OnGranted(now, granted);
        else if (step is MappingStep.Refused refused)
            OnRefused(now, refused.Reason);
        return true;
    }

    private void OnGranted(TimeSpan now, MappingStep.Granted granted)
    {
        var (external, lifetime) = granted;
        if (external.Port == 0 || lifetime < MinLifetime)
        {
            OnRefused(now, $"the router granted an unusable mapping: port {external.Port} for {lifetime.TotalSeconds} s");
            return;
        }

        _grantingProtocol = ActiveProtocol;
        if (external.Address.Equals(Target.ObservedAddress))
        {
            _retryDelay = TimeSpan.Zero;
            EndAttempt(external, _grantingProtocol.Name, nextAttemptAt: now + (Min(lifetime, RequestedLifetime) / 2));
            return;
        }

        // The router is not the outermost NAT. Do not try the other protocols, because they would return the same address.
        Fail(now, $"{_grantingProtocol.Name}: the router's external address is {external.Address}, "
            + $"but peers see this node at {Target.ObservedAddress}");
        BeginRelease();
    }

    private void OnRefused(TimeSpan now, string reason)
    {
        _refusalReasons.Add($"{ActiveProtocol.Name}: {reason}");
        _protocolIndex = (_protocolIndex + 1) % _protocols.Length;
        if (_refusalReasons.Count < _protocols.Length)
        {
            BeginMapping();
            return;
        }

        // Forget the old mapping instead of releasing it at shutdown. By then it may have expired, and a UPnP release could delete another
        // host's mapping of that port.
        _grantingProtocol = null;
        Fail(now, string.Join("; ", _refusalReasons));
    }

    private void Fail(TimeSpan now, string reason)
    {
        _retryDelay = _retryDelay == TimeSpan.Zero ? InitialRetryDelay : Min(2 * _retryDelay, MaxRetryDelay);
        EndAttempt(mappedAddress: null, reason, nextAttemptAt: now + _retryDelay);
    }

    private void EndAttempt(IPEndPoint? mappedAddress, string outcome, TimeSpan nextAttemptAt)
    {
        _phase = Phase.Idle;
        MappedAddress = mappedAddress;
        OutcomeDescription = outcome;
        NextAttemptAt = nextAttemptAt;
    }
}
