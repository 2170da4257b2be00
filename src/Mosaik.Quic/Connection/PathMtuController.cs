using Mosaik.Quic.Congestion;
using Mosaik.Quic.Paths;
using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Connection;

/// <summary>Runs path MTU discovery for the current path and applies its result (RFC 9000 §14.3, §14.4).</summary>
internal sealed class PathMtuController(
    uint pathId, ConnectionSettings settings, ConnectionHandshake handshake, LossDetector lossDetector, ConnectionTrace? trace)
{
    /// <summary>Probing starts after this many sent bytes. Most connections are too short to benefit from larger datagrams.</summary>
    public const ulong MinBytesBeforeProbing = 100_000;

    /// <summary>
    /// After this many consecutive rounds of loss without an ACK for a large packet, the path is assumed to drop all large packets (an MTU
    /// black hole).
    /// </summary>
    private const int BlackHoleRounds = 3;

    private readonly IReadOnlyList<int> _forcedProbeSizes = settings.TestOptions.MtuProbeSizes;
    private int _remainingForcedProbes;
    private MtuDiscovery? _discovery;
    private CongestionController? _measuredPathCongestion;

    // The search restarts on a new route, which is recognized by its new congestion controller. A port change keeps the controller.
    private MtuDiscovery Discovery
    {
        get
        {
            if (_discovery is null || !ReferenceEquals(_measuredPathCongestion, lossDetector.Congestion))
            {
                _measuredPathCongestion = lossDetector.Congestion;
                var peerLimit = handshake.PeerParameters?.MaxUdpPayloadSize ?? PathState.MinDatagramSize;
                _discovery = new MtuDiscovery(_measuredPathCongestion.MaxDatagramSize, (int)Math.Min(peerLimit, (ulong)settings.MaxDatagramSize));
            }
            return _discovery;
        }
    }

    /// <summary>Enables the probes that tests force through the settings.</summary>
    public void OnHandshakeConfirmed() => _remainingForcedProbes = _forcedProbeSizes.Count;

    /// <summary>Returns whether an MTU probe should be sent now.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="shouldProbe">Whether the address is validated, enough bytes were sent, and more data is queued.</param>
    /// <param name="size">The size of the probe datagram.</param>
    /// <param name="frame">The probe's loss recovery record.</param>
    public bool TryTakeProbe(TimeSpan now, bool shouldProbe, out int size, out SentFrame frame)
    {
        if (_remainingForcedProbes > 0)
        {
            size = _forcedProbeSizes[^_remainingForcedProbes];
            frame = new SentFrame(SentFrameKind.Ping);
            _remainingForcedProbes--;
            return true;
        }
        (size, frame) = (0, default);
        var congestion = lossDetector.Congestion;
        if (!shouldProbe || settings.MaxDatagramSize <= congestion.MaxDatagramSize || !lossDetector.IsHandshakeConfirmed)
            return false;
        if (congestion.AvailableBytes < settings.MaxDatagramSize || !Discovery.TryTakeProbe(now, out size))
            return false;
        frame = new SentFrame(SentFrameKind.MtuProbe, pathId, Offset: 0, size, Fin: false);
        return true;
    }

    public void OnAcknowledged(int size) => Discovery.OnAcknowledged(size);

    public void OnLost(int size) => Discovery.OnLost(size);

    /// <summary>Handles a datagram that the OS rejected as too large. Returns false if the datagram size cannot be reduced further.</summary>
    public bool OnDatagramTooLarge(TimeSpan now, int size)
    {
        if (size <= PathState.MinDatagramSize)
            return false;
        Discovery.OnDatagramTooLarge(now, size);
        Update(now);
        return true;
    }

    /// <summary>Falls back to the minimum size, because the new route may have a smaller MTU.</summary>
    public void OnRouteChanged(TimeSpan now)
    {
        Discovery.OnBlackHole(now);
        Update(now);
    }

    /// <summary>Checks for a black hole and applies the current size. Call after ACKs, losses and timeouts.</summary>
    public void Update(TimeSpan now)
    {
        if (lossDetector.LargePacketLossRounds >= BlackHoleRounds)
            Discovery.OnBlackHole(now);
        if (_discovery is null || Discovery.CurrentSize == lossDetector.Congestion.MaxDatagramSize)
            return;
        lossDetector.Congestion.MaxDatagramSize = Discovery.CurrentSize;
        trace?.OnDatagramSizeChanged(now, Discovery.CurrentSize);
    }
}
