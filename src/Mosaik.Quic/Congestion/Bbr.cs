namespace Mosaik.Quic.Congestion;

/// <summary>What <see cref="Bbr"/> is doing.</summary>
internal enum BbrPhase
{
    /// <summary>The rate doubles with each round trip until the path gives no more.</summary>
    Startup,

    /// <summary>The queue that this has built is emptied.</summary>
    Drain,

    /// <summary>At the rate of the path; one round trip in eight a quarter more, and the next a quarter less.</summary>
    ProbeBandwidth,

    /// <summary>Little is in flight for a moment, so that the round trip is seen without a queue.</summary>
    ProbeRoundTrip,
}

/// <summary>BBR (draft-cardwell-iccrg-bbr-congestion-control-00): sends at the rate that the path was seen to deliver.</summary>
/// <remarks>
/// <para>
/// Algorithm: the path is two numbers, the highest delivery rate of ten round trips and the shortest round trip of ten seconds;
/// their product is what it holds. Packets are paced at that rate times the gain of the <see cref="BbrPhase"/>. The window is a
/// safeguard: twice the product, and as much again as acknowledgements were seen to come in bursts.
/// </para>
/// <para>
/// Single losses mean nothing. Two things are taken from later versions of BBR: a round trip that loses much (here a tenth) ends
/// the startup and lowers a ceiling of the window, which rises again with each probe, so that short queues are not flooded; and the
/// round trip is probed with half the product in flight, not with four datagrams.
/// </para>
/// <para>Marks of congestion are not answered, so packets are not marked.</para>
/// </remarks>
internal sealed class Bbr : CongestionController
{
    private const double StartupGain = 2.885;           // 2 / ln 2: doubles the rate per round trip
    private const double WindowGain = 2;
    private const double ProbeGain = 1.25;
    private const double PacingMargin = 0.99;           // a queue that has built up by mistake empties by itself
    private const int CyclePhases = 8;
    private const int RoundsRemembered = 10;
    private const int RoundsWithoutGrowth = 3;
    private const int SmallestWindowDatagrams = 4;
    private const int HeavyLossDatagrams = 8;
    private const double HeavyLossShare = 0.1;
    private const double HeavyLossFactor = 0.7;
    private static readonly TimeSpan RoundTripLifetime = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan RoundTripProbeTime = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan LongestBurst = TimeSpan.FromMilliseconds(100);

    private readonly DeliveryRate _rate;
    private readonly RecentMaximum _bandwidth = new(RoundsRemembered);      // bytes per tick
    private readonly RecentMaximum _burstBytes = new(RoundsRemembered);
    private (TimeSpan Shortest, TimeSpan SeenAt)? _roundTrip;
    private (long Number, long Delivered, long Lost) _round;
    private (TimeSpan Start, long Bytes) _burst;
    private (double Bandwidth, int Rounds) _plateau;
    private (int Phase, TimeSpan Start) _cycle;
    private (TimeSpan? End, long Round, long WindowBefore) _probe;
    private bool _isPathFull;
    private long _ceiling = long.MaxValue;

    /// <summary>A controller that knows nothing of its path.</summary>
    public Bbr(int maxDatagramSize = 1200)
        : base(maxDatagramSize) => Rate = _rate = new DeliveryRate();

    /// <summary>What it is doing.</summary>
    public BbrPhase Phase { get; private set; }

    /// <summary>What the path is believed to carry.</summary>
    public double BytesPerSecond => _bandwidth.Value * TimeSpan.TicksPerSecond;

    /// <summary>Timers are no finer, and so the window has to last that long.</summary>
    private TimeSpan RoundTrip => _roundTrip is { Shortest: var shortest } && shortest > Pacer.MinPacedRtt ? shortest : Pacer.MinPacedRtt;

    private long PathBytes => (long)(_bandwidth.Value * RoundTrip.Ticks);

    private long SmallestWindow => (long)SmallestWindowDatagrams * MaxDatagramSize;

    private double PacingGain => Phase switch
    {
        BbrPhase.Startup => StartupGain,
        BbrPhase.Drain => 1 / StartupGain,
        BbrPhase.ProbeBandwidth when _cycle.Phase == 0 => ProbeGain,
        BbrPhase.ProbeBandwidth when _cycle.Phase == 1 => 2 - ProbeGain,
        _ => 1,
    };

    /// <inheritdoc/>
    public override void OnAcknowledged(TimeSpan now, TimeSpan newestTimeSent, long bytes, TimeSpan smoothedRtt, TimeSpan? sample = null)
    {
        var isStale = now - _roundTrip?.SeenAt > RoundTripLifetime;
        if (sample is { } rtt && (isStale || !(rtt > _roundTrip?.Shortest)))
            _roundTrip = (rtt, now);
        if (_rate.TrySample(now, newestTimeSent, bytes, out var delivery))
            OnDelivery(delivery);
        if (_roundTrip is null)
            return;
        MeasureBurst(now, bytes);
        if (isStale && sample is not null && Phase != BbrPhase.ProbeRoundTrip)
            (Phase, _probe) = (BbrPhase.ProbeRoundTrip, (null, 0, Window));
        Advance(now);
        SetWindow(bytes);
        var rate = Math.Max(PacingGain * PacingMargin * _bandwidth.Value, (double)SmallestWindow / RoundTrip.Ticks);
        // Until the path was full once, a low rate only says that there was little to send.
        PacingRate = _isPathFull ? rate : Math.Max(rate, PacingRate > 0 ? PacingRate : StartupGain * Window / RoundTrip.Ticks);
    }

    /// <inheritdoc/>
    public override bool OnLost(TimeSpan now, TimeSpan newestTimeSent, long bytes)
    {
        _round.Lost += bytes;
        return false;
    }

    /// <inheritdoc/>
    public override void OnPersistentCongestion() => Window = SmallestWindow;

    private void OnDelivery(in RateSample delivery)
    {
        var endsRound = delivery.DeliveredBefore >= _round.Delivered;
        if (endsRound)
            EndRound();
        // Acknowledgements that were held up come faster than anything can be delivered.
        if (delivery.Interval > TimeSpan.Zero && delivery.Interval >= _roundTrip?.Shortest)
        {
            var rate = (double)delivery.Bytes / delivery.Interval.Ticks;
            if (!delivery.IsSenderLimited || rate > _bandwidth.Value)
                _bandwidth.Add(_round.Number, rate);
        }
        if (!endsRound || _isPathFull || delivery.IsSenderLimited)
            return;
        _plateau = _bandwidth.Value >= _plateau.Bandwidth * ProbeGain ? (_bandwidth.Value, 0) : (_plateau.Bandwidth, _plateau.Rounds + 1);
        _isPathFull = _plateau.Rounds >= RoundsWithoutGrowth;
    }

    private void EndRound()
    {
        var delivered = _rate.Delivered - _round.Delivered;
        if (_round.Lost >= (long)HeavyLossDatagrams * MaxDatagramSize && _round.Lost > HeavyLossShare * (delivered + _round.Lost))
        {
            // What got through in one round trip is what path and queue hold together.
            _ceiling = Math.Max(delivered, (long)(Math.Min(Window, _ceiling) * HeavyLossFactor));
            _isPathFull = true;
            CongestionEvents++;
        }
        _round = (_round.Number + 1, _rate.Delivered, 0);
    }

    /// <summary>Radio links and busy receivers acknowledge in bursts; the window has to bridge the pauses between them.</summary>
    private void MeasureBurst(TimeSpan now, long bytes)
    {
        var expected = _bandwidth.Value * (now - _burst.Start).Ticks;
        if (_burst.Bytes <= expected)
            (_burst, expected) = ((now, 0), 0);
        _burst.Bytes += bytes;
        _burstBytes.Add(_round.Number, Math.Min(_burst.Bytes - expected, Window));
    }

    private void Advance(TimeSpan now)
    {
        var isPhaseOver = now - _cycle.Start > RoundTrip;
        var isQueueEmpty = BytesInFlight <= Math.Max(PathBytes, SmallestWindow);
        switch (Phase)
        {
            case BbrPhase.Startup when _isPathFull:
                Phase = BbrPhase.Drain;
                break;
            case BbrPhase.Drain when isQueueEmpty:
                BeginCycle(now);
                break;
            case BbrPhase.ProbeBandwidth when isPhaseOver || (_cycle.Phase == 1 && isQueueEmpty):
                _cycle = ((_cycle.Phase + 1) % CyclePhases, now);
                if (_cycle.Phase == 0 && Window >= _ceiling)
                    _ceiling = (long)(_ceiling * ProbeGain);
                break;
            case BbrPhase.ProbeRoundTrip:
                ProbeRoundTrip(now);
                break;
        }
    }

    /// <summary>Flows that begin together must not probe together: the low bits of the time are as good as chance.</summary>
    private void BeginCycle(TimeSpan now) =>
        (Phase, _cycle) = (BbrPhase.ProbeBandwidth, (2 + (int)((ulong)now.Ticks % (CyclePhases - 2)), now));

    private void ProbeRoundTrip(TimeSpan now)
    {
        _rate.OnSenderLimited(BytesInFlight);
        if (_probe.End is null && BytesInFlight <= Math.Max(PathBytes / 2, SmallestWindow))
            (_probe.End, _probe.Round) = (now + RoundTripProbeTime, _round.Number);
        if (!(now >= _probe.End) || _round.Number == _probe.Round)
            return;
        _roundTrip = (_roundTrip.GetValueOrDefault().Shortest, now);
        Window = Math.Max(Window, _probe.WindowBefore);
        if (_isPathFull)
            BeginCycle(now);
        else
            Phase = BbrPhase.Startup;
    }

    private void SetWindow(long acknowledged)
    {
        var gain = Phase is BbrPhase.Startup or BbrPhase.Drain ? StartupGain : WindowGain;
        var bursts = Math.Min(_burstBytes.Value, _bandwidth.Value * LongestBurst.Ticks);
        var target = (long)((gain * PathBytes) + bursts) + ((long)Pacer.MinBurstDatagrams * MaxDatagramSize);
        if (_isPathFull)
            Window = Math.Min(Window + acknowledged, target);
        else if (Window < target)
            Window += acknowledged;
        Window = Math.Max(SmallestWindow, Math.Min(Window, Phase == BbrPhase.ProbeRoundTrip ? PathBytes / 2 : _ceiling));
    }
}
