using System.Net;
using Mosaik.Quic;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>
/// Obtains and renews a port mapping, trying PCP, NAT-PMP and UPnP until the router grants one (docs/protocol/routers.md#port-mapping).
/// </summary>
/// <remarks>
/// One request is pending at a time: <see cref="GetRequest"/> returns it, and a response or <see cref="OnNoResponse"/> completes it. A renewal starts
/// with the protocol that last succeeded.
/// </remarks>
internal sealed class PortMappingCore
{
    /// <summary>The requested lifetime of a mapping. A mapping can outlive a killed process by this long.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(10);

    /// <summary>The delay after the first failed attempt. It doubles with each further failure.</summary>
    public static readonly TimeSpan InitialDelay = TimeSpan.FromMinutes(1);

    public static readonly TimeSpan MaxDelay = TimeSpan.FromMinutes(30);

    /// <summary>The minimum lifetime of a granted mapping. A shorter lifetime would need too many renewals.</summary>
    private static readonly TimeSpan MinLifetime = TimeSpan.FromSeconds(10);

    private const int DatagramTries = 3;

    private static readonly TimeSpan InitialDatagramTimeout = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan HttpTimeout = TimeSpan.FromSeconds(3);

    private readonly MappingProtocol[] _protocols;
    private readonly List<string> _refusals = [];   // collected during the current attempt
    private int _protocolIndex;
    private MappingProtocol? _grantedBy;               // null while there is no mapping to release
    private Phase _phase;
    private int _timeouts;
    private TimeSpan _delay;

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

    public MappingTarget Target { get; private set; }

    /// <summary>The external address that the router forwards to this node, or null.</summary>
    public IPEndPoint? Mapped { get; private set; }

    /// <summary>The result of the last attempt: the name of the successful protocol, or each protocol's error.</summary>
    public string Outcome { get; private set; } = "";

    /// <summary>The time at which the next attempt or renewal is due.</summary>
    public TimeSpan NextAttempt { get; private set; }

    public TimeSpan RequestTimeout => ActiveProtocol.CurrentRequest is RouterRequest.Http ? HttpTimeout : InitialDatagramTimeout * (1 << _timeouts);

    private MappingProtocol ActiveProtocol => _phase == Phase.Releasing ? _grantedBy! : _protocols[_protocolIndex]; // set when releasing

    /// <summary>Returns the request to send now, or null if none is due before <see cref="NextAttempt"/>.</summary>
    public RouterRequest? GetRequest(TimeSpan now)
    {
        if (_phase == Phase.Idle && now >= NextAttempt)
        {
            _refusals.Clear();
            BeginMapping();
        }

        return _phase == Phase.Idle ? null : ActiveProtocol.CurrentRequest;
    }

    /// <summary>Handles a received datagram. Returns true if it answered the pending request.</summary>
    public bool OnDatagram(TimeSpan now, IPEndPoint from, ReadOnlySpan<byte> datagram) =>
        _phase != Phase.Idle && from.Address.Equals(Target.Router) && ApplyStep(now, ActiveProtocol.Read(from.Port, datagram));

    public void OnHttpResponse(TimeSpan now, int status, string body) => ApplyStep(now, ActiveProtocol.Read(status, body));

    /// <summary>Called when the request could not be sent or timed out.</summary>
    public void OnNoResponse(TimeSpan now)
    {
        if (ActiveProtocol.CurrentRequest is RouterRequest.Http || ++_timeouts == DatagramTries)
            ApplyStep(now, new MappingStep.Refused("no answer"));
    }

    /// <summary>
    /// Updates the observed address between attempts. A change probably means that the router restarted, so the port is mapped again.
    /// </summary>
    public void OnAddressObserved(IPAddress address)
    {
        if (!address.Equals(Target.ObservedAddress))
            (Target, Mapped, NextAttempt, _delay) = (Target with { ObservedAddress = address }, null, TimeSpan.Zero, TimeSpan.Zero);
    }

    /// <summary>Called at shutdown. The only remaining request, if any, releases the mapping.</summary>
    public void Leave()
    {
        NextAttempt = TimeSpan.MaxValue;
        BeginRelease();
    }

    private void BeginMapping()
    {
        (_phase, _timeouts) = (Phase.Requesting, 0);
        ActiveProtocol.BeginMapping(Target, (uint)Lifetime.TotalSeconds);
    }

    private void BeginRelease()
    {
        (_phase, _timeouts, Mapped) = (_grantedBy is null ? Phase.Idle : Phase.Releasing, 0, null);
        _grantedBy?.BeginRelease();
    }

    private bool ApplyStep(TimeSpan now, MappingStep? step)
    {
        if (step is null)
            return false;
        _timeouts = 0;
        if (_phase == Phase.Releasing)
            (_phase, _grantedBy) = (Phase.Idle, null);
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

        _grantedBy = ActiveProtocol;
        if (external.Address.Equals(Target.ObservedAddress))
        {
            (_phase, Mapped, Outcome, _delay) = (Phase.Idle, external, _grantedBy.Name, TimeSpan.Zero);
            NextAttempt = now + ((lifetime < Lifetime ? lifetime : Lifetime) / 2);
            return;
        }

        // The router is not the outermost NAT. Do not try the other protocols, because they would return the same address.
        Fail(now, $"{_grantedBy.Name}: the router's external address is {external.Address}, but peers see this node at {Target.ObservedAddress}");
        BeginRelease();
    }

    private void OnRefused(TimeSpan now, string reason)
    {
        _refusals.Add($"{ActiveProtocol.Name}: {reason}");
        _protocolIndex = (_protocolIndex + 1) % _protocols.Length;
        if (_refusals.Count < _protocols.Length)
        {
            BeginMapping();
            return;
        }

        // Forget the old mapping instead of releasing it at shutdown. By then it may have expired, and a UPnP release could delete another
        // host's mapping of that port.
        _grantedBy = null;
        Fail(now, string.Join("; ", _refusals));
    }

    private void Fail(TimeSpan now, string reason)
    {
        _delay = _delay == TimeSpan.Zero ? InitialDelay : 2 * _delay < MaxDelay ? 2 * _delay : MaxDelay;
        (_phase, Mapped, Outcome, NextAttempt) = (Phase.Idle, null, reason, now + _delay);
    }
}
