using System.Net;
using Mosaik.Quic;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>
/// Obtains and renews a port mapping, trying PCP, NAT-PMP and UPnP until the router grants one (docs/protocol/routers.md#port-mapping).
/// </summary>
/// <remarks>
/// One request is pending at a time: <see cref="Ask"/> returns it, and a response or <see cref="OnSilence"/> completes it. A renewal starts
/// with the protocol that last succeeded.
/// </remarks>
internal sealed class PortMappingCore
{
    /// <summary>The requested lifetime of a mapping. A mapping can outlive a killed process by this long.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(10);

    /// <summary>The delay after the first failed attempt. It doubles with each further failure.</summary>
    public static readonly TimeSpan FirstPause = TimeSpan.FromMinutes(1);

    public static readonly TimeSpan LongestPause = TimeSpan.FromMinutes(30);

    /// <summary>A shorter mapping is rejected, because it would need too many renewals.</summary>
    private static readonly TimeSpan ShortestLifetime = TimeSpan.FromSeconds(10);

    private const int DatagramTries = 3;

    private static readonly TimeSpan FirstDatagramPatience = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan WebPatience = TimeSpan.FromSeconds(3);

    private readonly MappingProtocol[] _protocols;
    private readonly List<string> _refusals = [];   // collected during the current attempt
    private int _turn;
    private MappingProtocol? _holder;               // null while there is no mapping to release
    private Phase _phase;
    private int _silences;
    private TimeSpan _pause;

    /// <summary>Creates the state machine. Its first request is due immediately.</summary>
    public PortMappingCore(MappingPlace place, RandomSource random)
    {
        var nonce = new byte[Pcp.NonceLength];
        random.Fill(nonce);
        _protocols = [new Pcp(nonce), new NatPmp(), new Upnp(random)];
        Place = place;
    }

    private enum Phase
    {
        Resting,
        Asking,
        GivingBack,
    }

    public MappingPlace Place { get; private set; }

    /// <summary>The external address that the router forwards to this node, or null.</summary>
    public IPEndPoint? Mapped { get; private set; }

    /// <summary>The result of the last attempt: the name of the successful protocol, or each protocol's error.</summary>
    public string Outcome { get; private set; } = "";

    /// <summary>The time at which the next attempt or renewal is due.</summary>
    public TimeSpan NextAttempt { get; private set; }

    public TimeSpan Patience => Speaker.Question is RouterQuestion.Web ? WebPatience : FirstDatagramPatience * (1 << _silences);

    private MappingProtocol Speaker => _phase == Phase.GivingBack ? _holder! : _protocols[_turn]; // set when releasing

    /// <summary>Returns the request to send now, or null if none is due before <see cref="NextAttempt"/>.</summary>
    public RouterQuestion? Ask(TimeSpan now)
    {
        if (_phase == Phase.Resting && now >= NextAttempt)
        {
            _refusals.Clear();
            BeginAsking();
        }

        return _phase == Phase.Resting ? null : Speaker.Question;
    }

    /// <summary>Handles a received datagram. Returns true if it answered the pending request.</summary>
    public bool OnDatagram(TimeSpan now, IPEndPoint from, ReadOnlySpan<byte> datagram) =>
        _phase != Phase.Resting && from.Address.Equals(Place.Router) && Take(now, Speaker.Read(from.Port, datagram));

    public void OnWebAnswer(TimeSpan now, int status, string body) => Take(now, Speaker.Read(status, body));

    /// <summary>Called when the request could not be sent or timed out.</summary>
    public void OnSilence(TimeSpan now)
    {
        if (Speaker.Question is RouterQuestion.Web || ++_silences == DatagramTries)
            Take(now, new MappingStep.Refused("no answer"));
    }

    /// <summary>
    /// Updates the observed address between attempts. A change probably means that the router restarted, so the port is mapped again.
    /// </summary>
    public void OnSeenAt(IPAddress address)
    {
        if (!address.Equals(Place.SeenAt))
            (Place, Mapped, NextAttempt, _pause) = (Place with { SeenAt = address }, null, TimeSpan.Zero, TimeSpan.Zero);
    }

    /// <summary>Called at shutdown. The only remaining request, if any, releases the mapping.</summary>
    public void Leave()
    {
        NextAttempt = TimeSpan.MaxValue;
        GiveBack();
    }

    private void BeginAsking()
    {
        (_phase, _silences) = (Phase.Asking, 0);
        Speaker.BeginAsking(Place, (uint)Lifetime.TotalSeconds);
    }

    private void GiveBack()
    {
        (_phase, _silences, Mapped) = (_holder is null ? Phase.Resting : Phase.GivingBack, 0, null);
        _holder?.BeginGivingBack();
    }

    private bool Take(TimeSpan now, MappingStep? step)
    {
        if (step is null)
            return false;
        _silences = 0;
        if (_phase == Phase.GivingBack)
            (_phase, _holder) = (Phase.Resting, null);
        else if (step is MappingStep.Granted granted)
            OnGranted(now, granted);
        else if (step is MappingStep.Refused refused)
            OnRefused(now, refused.Reason);
        return true;
    }

    private void OnGranted(TimeSpan now, MappingStep.Granted granted)
    {
        var (outside, lifetime) = granted;
        if (outside.Port == 0 || lifetime < ShortestLifetime)
        {
            OnRefused(now, $"the router granted an unusable mapping: port {outside.Port} for {lifetime.TotalSeconds} s");
            return;
        }

        _holder = Speaker;
        if (outside.Address.Equals(Place.SeenAt))
        {
            (_phase, Mapped, Outcome, _pause) = (Phase.Resting, outside, _holder.Name, TimeSpan.Zero);
            NextAttempt = now + ((lifetime < Lifetime ? lifetime : Lifetime) / 2);
            return;
        }

        // The other protocols would return the same address.
        Fail(now, $"{_holder.Name}: the router's external address is {outside.Address}, but peers see this node at {Place.SeenAt}");
        GiveBack();
    }

    private void OnRefused(TimeSpan now, string reason)
    {
        _refusals.Add($"{Speaker.Name}: {reason}");
        _turn = (_turn + 1) % _protocols.Length;
        if (_refusals.Count < _protocols.Length)
        {
            BeginAsking();
            return;
        }

        // Do not release the mapping later: an expired UPnP port may belong to another host by the time this node stops.
        _holder = null;
        Fail(now, string.Join("; ", _refusals));
    }

    private void Fail(TimeSpan now, string why)
    {
        _pause = _pause == TimeSpan.Zero ? FirstPause : 2 * _pause < LongestPause ? 2 * _pause : LongestPause;
        (_phase, Mapped, Outcome, NextAttempt) = (Phase.Resting, null, why, now + _pause);
    }
}
