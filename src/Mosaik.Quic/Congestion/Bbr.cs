namespace Mosaik.Quic.Congestion;

/// <summary>The phases of the <see cref="Bbr"/> state machine.</summary>
internal enum BbrPhase
{
    /// <summary>The sending rate doubles each round trip until the delivery rate stops growing.</summary>
    Startup,

    /// <summary>Drains the queue that built up during startup.</summary>
    Drain,

    /// <summary>Cycles through eight round trips: one at 125% of the estimated bandwidth, one at 75%, and six at 100%.</summary>
    ProbeBandwidth,

    /// <summary>Briefly reduces the bytes in flight to measure the RTT without queuing delay.</summary>
    ProbeRtt,
}

/// <summary>BBR (draft-cardwell-iccrg-bbr-congestion-control-00): sends at the path's measured delivery rate.</summary>
/// <remarks>
/// <para>BBR models the path with two values: the maximum delivery rate over ten round trips and the minimum RTT over ten seconds. Their
/// product is the bandwidth-delay product (BDP). The pacing rate is the maximum delivery rate multiplied by a gain that depends on the
/// <see cref="BbrPhase"/>. The congestion window is only a safeguard. It is twice the BDP, plus an allowance for ACKs that arrive in
/// bursts.</para>
/// <para>Isolated losses are ignored. Two rules come from later versions of BBR. First, a round trip with more than 10% loss
/// ends startup and lowers an upper limit on the window, to avoid overflowing shallow buffers. Each bandwidth probe raises the limit again.
/// Second, the RTT is probed with half the BDP in flight instead of four datagrams.</para>
/// <para>BBR does not react to ECN, so its packets are not marked.</para>
/// </remarks>
internal sealed class Bbr : CongestionController
{
    private const double StartupGain = 2.885;           // 2 / ln 2: doubles the rate per round trip
    private const double WindowGain = 2;
    private const double ProbeGain = 1.25;
    private const double PacingMargin = 0.99;           // slightly below the estimate, so that a standing queue drains
    private const int CycleStepCount = 8;               // ProbeBandwidth cycles through these steps, one per round trip
    private const int ProbeStep = 0, DrainStep = 1, FirstCruiseStep = 2; // at 125%, 75% and 100% of the bandwidth
    private const int FilterRounds = 10;
    private const int MaxRoundsWithoutGrowth = 3;
    private const int MinWindowDatagrams = 4;
    private const int HeavyLossDatagrams = 8;
    private const double HeavyLossRatio = 0.1;
    private const double HeavyLossFactor = 0.7;
    private static readonly TimeSpan MinRttLifetime = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ProbeRttDuration = TimeSpan.FromMilliseconds(200);
    private static readonly TimeSpan MaxAckBurstDuration = TimeSpan.FromMilliseconds(100);

    private readonly DeliveryRateEstimator _rateEstimator;
    private readonly WindowedMaxFilter _bandwidth = new(FilterRounds);      // bytes per tick
    private readonly WindowedMaxFilter _extraAckedBytes = new(FilterRounds);
    private (TimeSpan Shortest, TimeSpan SeenAt)? _minRtt;
    private (long Number, long Delivered, long Lost) _round; // in bytes: the total delivered before this round trip, and lost during it
    private (TimeSpan Start, long Bytes) _ackBurst;
    private (double Bandwidth, int Rounds) _plateau; // the bandwidth when it last grew by 25%, and the rounds since
    private (int Step, TimeSpan Start) _gainCycle;
    private (TimeSpan? End, long Round, long WindowBefore) _rttProbe; // End and Round are set once the bytes in flight have dropped
    private bool _hasFilledPipe; // whether startup has reached the bandwidth of the path
    private long _windowLimit = long.MaxValue;

    public Bbr(int maxDatagramSize = 1200)
        : base(maxDatagramSize) => RateEstimator = _rateEstimator = new DeliveryRateEstimator();

    public BbrPhase Phase { get; private set; }

    /// <summary>The estimated bandwidth of the path.</summary>
    public double BytesPerSecond => _bandwidth.Value * TimeSpan.TicksPerSecond;

    /// <summary>The minimum RTT, but at least one timer tick, because the window must last until the next tick.</summary>
    private TimeSpan MinRtt => _minRtt is { Shortest: var minRtt } && minRtt > Pacer.MinPacedRtt ? minRtt : Pacer.MinPacedRtt;

    private long BandwidthDelayProduct => (long)(_bandwidth.Value * MinRtt.Ticks);

    private long MinPipeWindow => (long)MinWindowDatagrams * MaxDatagramSize; // BBRMinPipeCwnd; replaces the base minimum

    private double PacingGain => Phase switch
    {
        BbrPhase.Startup => StartupGain,
        BbrPhase.Drain => 1 / StartupGain,
        BbrPhase.ProbeBandwidth when _gainCycle.Step == ProbeStep => ProbeGain,
        BbrPhase.ProbeBandwidth when _gainCycle.Step == DrainStep => 2 - ProbeGain,
        _ => 1,
    };

    public override void OnAcknowledged(TimeSpan now, TimeSpan newestTimeSent, long bytes, TimeSpan smoothedRtt, TimeSpan? sample = null)
    {
        var isMinRttExpired = _minRtt is not null && now - _minRtt.Value.SeenAt > MinRttLifetime;
        if (sample is { } rtt && (_minRtt is null || isMinRttExpired || rtt <= _minRtt.Value.Shortest))
            _minRtt = (rtt, now);
        if (_rateEstimator.TrySample(now, newestTimeSent, bytes, out var delivery))
            OnDelivery(delivery);
        if (_minRtt is null)
            return;
        MeasureAckBurst(now, bytes);
        if (isMinRttExpired && sample is not null && Phase != BbrPhase.ProbeRtt)
        {
            Phase = BbrPhase.ProbeRtt;
            _rttProbe = (End: null, Round: 0, WindowBefore: Window);
        }
        UpdatePhase(now);
        UpdateWindow(bytes);
        var rate = Math.Max(PacingGain * PacingMargin * _bandwidth.Value, (double)MinPipeWindow / MinRtt.Ticks);
        // Never lower the rate during startup: a low estimate then only means that the sender was application-limited.
        if (!_hasFilledPipe)
            rate = Math.Max(rate, PacingRate > 0 ? PacingRate : StartupGain * Window / MinRtt.Ticks);
        PacingRate = rate;
    }

    public override bool OnLost(TimeSpan now, TimeSpan newestTimeSent, long bytes)
    {
        _round.Lost += bytes;
        return false; // the window is not reduced now; EndRound evaluates the losses
    }

    public override void OnPersistentCongestion() => Window = MinPipeWindow;

    private void OnDelivery(in RateSample delivery)
    {
        // A round trip ends when a packet that was sent during it is acknowledged.
        var endsRound = delivery.DeliveredBefore >= _round.Delivered;
        if (endsRound)
            EndRound();
        // Ignore intervals below the minimum RTT: compressed ACKs overestimate the delivery rate.
        if (delivery.Interval > TimeSpan.Zero && delivery.Interval >= _minRtt?.Shortest)
        {
            var rate = (double)delivery.Bytes / delivery.Interval.Ticks;
            if (!delivery.IsAppLimited || rate > _bandwidth.Value)
                _bandwidth.Add(_round.Number, rate);
        }
        if (!endsRound || _hasFilledPipe || delivery.IsAppLimited)
            return;
        if (_bandwidth.Value >= _plateau.Bandwidth * ProbeGain)
            _plateau = (Bandwidth: _bandwidth.Value, Rounds: 0);
        else
            _plateau.Rounds++;
        _hasFilledPipe = _plateau.Rounds >= MaxRoundsWithoutGrowth;
    }

    private void EndRound()
    {
        var deliveredBytes = _rateEstimator.Delivered - _round.Delivered;
        if (_round.Lost >= (long)HeavyLossDatagrams * MaxDatagramSize && _round.Lost > HeavyLossRatio * (deliveredBytes + _round.Lost))
        {
            // The bytes delivered in one round trip equal the capacity of the path plus its queue.
            _windowLimit = Math.Max(deliveredBytes, (long)(Math.Min(Window, _windowLimit) * HeavyLossFactor));
            _hasFilledPipe = true;
            CongestionEvents++;
        }
        _round = (Number: _round.Number + 1, _rateEstimator.Delivered, Lost: 0);
    }

    /// <summary>
    /// Measures how many more bytes were acknowledged than the bandwidth estimate predicts. Radio links and busy receivers send ACKs in
    /// bursts, so the window needs these extra bytes to keep sending between bursts.
    /// </summary>
    private void MeasureAckBurst(TimeSpan now, long bytes)
    {
        var expectedBytes = _bandwidth.Value * (now - _ackBurst.Start).Ticks;
        if (_ackBurst.Bytes <= expectedBytes)
        {
            _ackBurst = (Start: now, Bytes: 0); // the previous burst is over
            expectedBytes = 0;
        }
        _ackBurst.Bytes += bytes;
        _extraAckedBytes.Add(_round.Number, Math.Min(_ackBurst.Bytes - expectedBytes, Window));
    }

    private void UpdatePhase(TimeSpan now)
    {
        var isStepOver = now - _gainCycle.Start > MinRtt;
        var isQueueEmpty = BytesInFlight <= Math.Max(BandwidthDelayProduct, MinPipeWindow);
        switch (Phase)
        {
            case BbrPhase.Startup when _hasFilledPipe:
                Phase = BbrPhase.Drain;
                break;
            case BbrPhase.Drain when isQueueEmpty:
                BeginCycle(now);
                break;
            case BbrPhase.ProbeBandwidth when isStepOver || (_gainCycle.Step == DrainStep && isQueueEmpty):
                _gainCycle = ((_gainCycle.Step + 1) % CycleStepCount, now);
                if (_gainCycle.Step == ProbeStep && Window >= _windowLimit)
                    _windowLimit = (long)(_windowLimit * ProbeGain);
                break;
            case BbrPhase.ProbeRtt:
                ProbeRtt(now);
                break;
        }
    }

    /// <summary>Starts at a pseudo-random cruise step, so that flows that start together do not probe together.</summary>
    private void BeginCycle(TimeSpan now)
    {
        Phase = BbrPhase.ProbeBandwidth;
        _gainCycle = (FirstCruiseStep + (int)((ulong)now.Ticks % (CycleStepCount - FirstCruiseStep)), now);
    }

    /// <summary>Waits until only half the BDP is in flight, and then for <see cref="ProbeRttDuration"/> and the end of a round trip.</summary>
    private void ProbeRtt(TimeSpan now)
    {
        _rateEstimator.OnAppLimited(BytesInFlight); // the deliberately low rate must not lower the bandwidth estimate
        if (_rttProbe.End is null && BytesInFlight <= Math.Max(BandwidthDelayProduct / 2, MinPipeWindow))
            (_rttProbe.End, _rttProbe.Round) = (now + ProbeRttDuration, _round.Number);
        if (_rttProbe.End is not { } end || now < end || _round.Number == _rttProbe.Round)
            return;
        _minRtt = (_minRtt.GetValueOrDefault().Shortest, now);
        Window = Math.Max(Window, _rttProbe.WindowBefore);
        if (_hasFilledPipe)
            BeginCycle(now);
        else
            Phase = BbrPhase.Startup;
    }

    private void UpdateWindow(long ackedBytes)
    {
        var gain = Phase is BbrPhase.Startup or BbrPhase.Drain ? StartupGain : WindowGain;
        var burstAllowance = Math.Min(_extraAckedBytes.Value, _bandwidth.Value * MaxAckBurstDuration.Ticks);
        var target = (long)((gain * BandwidthDelayProduct) + burstAllowance) + ((long)Pacer.MinBurstDatagrams * MaxDatagramSize);
        if (_hasFilledPipe)
            Window = Math.Min(Window + ackedBytes, target);
        else if (Window < target)
            Window += ackedBytes;
        Window = Math.Max(MinPipeWindow, Math.Min(Window, Phase == BbrPhase.ProbeRtt ? BandwidthDelayProduct / 2 : _windowLimit));
    }
}
