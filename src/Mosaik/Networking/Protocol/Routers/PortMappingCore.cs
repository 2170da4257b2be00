using System.Net;
using Mosaik.Quic;

namespace Mosaik.Networking.Protocol.Routers;

/// <summary>
/// Has a router forward a port to this node, by the first of PCP, NAT-PMP and UPnP that it grants one with
/// (docs/protocol/routers.md#port-mapping).
/// </summary>
/// <remarks>
/// One question is under way at a time: <see cref="Ask"/> gives it, and either an answer or <see cref="OnSilence"/> ends it. A renewal
/// begins with the protocol that has worked.
/// </remarks>
internal sealed class PortMappingCore
{
    /// <summary>How long a mapping is asked for: so long it outlives a process that is killed.</summary>
    public static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(10);

    /// <summary>Between a refusal and the next attempt; twice as long after each further one.</summary>
    public static readonly TimeSpan FirstPause = TimeSpan.FromMinutes(1);

    /// <summary>The same in the end.</summary>
    public static readonly TimeSpan LongestPause = TimeSpan.FromMinutes(30);

    /// <summary>A mapping for less is not worth its renewals.</summary>
    private static readonly TimeSpan ShortestLifetime = TimeSpan.FromSeconds(10);

    private const int DatagramTries = 3;

    private static readonly TimeSpan FirstDatagramPatience = TimeSpan.FromMilliseconds(250);
    private static readonly TimeSpan WebPatience = TimeSpan.FromSeconds(3);

    private readonly MappingProtocol[] _protocols;
    private readonly List<string> _refusals = [];   // of this attempt
    private int _turn;
    private MappingProtocol? _holder;               // by which the router has granted something
    private Phase _phase;
    private int _silences;
    private TimeSpan _pause;

    /// <summary>Begins with a question that is due.</summary>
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

    /// <summary>Where it asks.</summary>
    public MappingPlace Place { get; private set; }

    /// <summary>What the router forwards to the node; null if nothing.</summary>
    public IPEndPoint? Mapped { get; private set; }

    /// <summary>How the last attempt has ended: the protocol that has worked, or why each has not.</summary>
    public string Outcome { get; private set; } = "";

    /// <summary>When there is a question again, if there is none now.</summary>
    public TimeSpan NextAttempt { get; private set; }

    /// <summary>How long the answer to the question may take.</summary>
    public TimeSpan Patience => Speaker.Question is RouterQuestion.Web ? WebPatience : FirstDatagramPatience * (1 << _silences);

    private MappingProtocol Speaker => _phase == Phase.GivingBack ? _holder! : _protocols[_turn]; // only a holder gives back

    /// <summary>The question to send now; null if there is none before <see cref="NextAttempt"/>.</summary>
    public RouterQuestion? Ask(TimeSpan now)
    {
        if (_phase == Phase.Resting && now >= NextAttempt)
        {
            _refusals.Clear();
            BeginAsking();
        }

        return _phase == Phase.Resting ? null : Speaker.Question;
    }

    /// <summary>A datagram has come; true if it has answered the question.</summary>
    public bool OnDatagram(TimeSpan now, IPEndPoint from, ReadOnlySpan<byte> datagram) =>
        _phase != Phase.Resting && from.Address.Equals(Place.Router) && Take(now, Speaker.Read(from.Port, datagram));

    /// <summary>A request of HTTP is answered.</summary>
    public void OnWebAnswer(TimeSpan now, int status, string body) => Take(now, Speaker.Read(status, body));

    /// <summary>The question could not be sent, or was not answered in time.</summary>
    public void OnSilence(TimeSpan now)
    {
        if (Speaker.Question is RouterQuestion.Web || ++_silences == DatagramTries)
            Take(now, new MappingStep.Refused("no answer"));
    }

    /// <summary>Between two attempts: others see the node at this address. With another one the router has probably begun anew.</summary>
    public void OnSeenAt(IPAddress address)
    {
        if (!address.Equals(Place.SeenAt))
            (Place, Mapped, NextAttempt, _pause) = (Place with { SeenAt = address }, null, TimeSpan.Zero, TimeSpan.Zero);
    }

    /// <summary>The node ends: what is left to ask gives the mapping back.</summary>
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

        // Another protocol would get no other address.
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

        // A port of UPnP that has run out may be somebody else's by the time the node ends.
        _holder = null;
        Fail(now, string.Join("; ", _refusals));
    }

    private void Fail(TimeSpan now, string why)
    {
        _pause = _pause == TimeSpan.Zero ? FirstPause : 2 * _pause < LongestPause ? 2 * _pause : LongestPause;
        (_phase, Mapped, Outcome, NextAttempt) = (Phase.Resting, null, why, now + _pause);
    }
}
