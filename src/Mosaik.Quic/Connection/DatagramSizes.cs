using Mosaik.Quic.Congestion;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Connection;

/// <summary>How large datagrams may be on the path in use: its probes, and what their fate means (RFC 9000 §14.3, §14.4).</summary>
internal sealed class DatagramSizes(
    uint path, ConnectionSettings settings, ConnectionHandshake handshake, LossDetector loss, ConnectionTrace? trace)
{
    /// <summary>A connection that has sent less has nothing to gain from larger datagrams; most connections are short.</summary>
    public const ulong BytesWorthProbing = 100_000;

    /// <summary>So many rounds of losses, with nothing large arriving in between, are a black hole.</summary>
    private const int BlackHoleRounds = 3;

    private readonly IReadOnlyList<int> _forcedSizes = settings.Knobs.MtuProbes;
    private int _forcedLeft;
    private MtuDiscovery? _search;
    private CongestionController? _searched;     // the controller stands for the path: a new port of the same host keeps it

    private MtuDiscovery Search
    {
        get
        {
            if (_search is null || !ReferenceEquals(_searched, loss.Congestion))
            {
                _searched = loss.Congestion;
                var accepted = handshake.PeerParameters?.MaxUdpPayloadSize ?? PathState.MinDatagramSize;
                _search = new MtuDiscovery(_searched.MaxDatagramSize, (int)Math.Min(accepted, (ulong)settings.MaxDatagramSize));
            }
            return _search;
        }
    }

    /// <summary>Probes may be sent from now on.</summary>
    public void OnHandshakeConfirmed() => _forcedLeft = _forcedSizes.Count;

    /// <summary>The probe to send now, if any.</summary>
    /// <param name="now">The time.</param>
    /// <param name="isWorthIt">Whether much was sent to a proved address, and more waits.</param>
    /// <param name="size">Bytes of its datagram.</param>
    /// <param name="frame">What to remember of it.</param>
    public bool TryTakeProbe(TimeSpan now, bool isWorthIt, out int size, out SentFrame frame)
    {
        if (_forcedLeft > 0)
        {
            (size, frame) = (_forcedSizes[^_forcedLeft--], new SentFrame(SentFrameKind.Ping));
            return true;
        }
        (size, frame) = (0, default);
        var congestion = loss.Congestion;
        if (!isWorthIt || settings.MaxDatagramSize <= congestion.MaxDatagramSize || !loss.IsHandshakeConfirmed
            || congestion.Available < settings.MaxDatagramSize || !Search.TryTakeProbe(now, out size))
        {
            return false;
        }
        frame = new SentFrame(SentFrameKind.MtuProbe, path, 0, size, Fin: false);
        return true;
    }

    /// <summary>A probe has arrived.</summary>
    public void OnAcknowledged(int size) => Search.OnAcknowledged(size);

    /// <summary>A probe was lost.</summary>
    public void OnLost(int size) => Search.OnLost(size);

    /// <summary>The system has refused a datagram of this size; false if it had the least size there is.</summary>
    public bool OnRefused(TimeSpan now, int size)
    {
        if (size <= PathState.MinDatagramSize)
            return false;
        Search.OnRefused(now, size);
        Update(now);
        return true;
    }

    /// <summary>The way is another one, and may carry less.</summary>
    public void OnRouteChanged(TimeSpan now)
    {
        Search.OnBlackHole(now);
        Update(now);
    }

    /// <summary>After acknowledgements, losses and timeouts: draws the conclusions.</summary>
    public void Update(TimeSpan now)
    {
        if (loss.LargeLossRounds >= BlackHoleRounds)
            Search.OnBlackHole(now);
        if (_search is null || Search.Current == loss.Congestion.MaxDatagramSize)
            return;
        loss.Congestion.MaxDatagramSize = Search.Current;
        trace?.DatagramSizeChanged(now, Search.Current);
    }
}
