using Mosaik.Primitives;

namespace Mosaik.Networking.Protocol;

// Decides how the node waits for a peer that answers no handshake (docs/protocol/links.md#waiting-for-a-silent-peer).
internal sealed partial class PeerStateCore
{
    /// <summary>Returns how long a connection attempt may stay unanswered before its peer is silent.</summary>
    public static TimeSpan GetDialPatience(TimeSpan rtt) => ProbeInterval + SilenceTimeout + (4 * rtt);

    /// <summary>The time in which a peer answers no handshake. Connection attempts wait meanwhile, and one schedule of probes replaces them.</summary>
    /// <param name="budget">The limits that all outages of the node share.</param>
    /// <param name="addresses">The peer's addresses.</param>
    /// <param name="lastPath">The address that has worked last, or null if the peer has not been reached recently.</param>
    /// <param name="startedAt">The time.</param>
    internal sealed class Outage(Outage.ProbeBudget budget, IReadOnlyList<TransportAddress> addresses, TransportAddress? lastPath, TimeSpan startedAt)
    {
        private const int AddressesPerQuickProbe = 4; // attempts start 250 ms apart

        // On a fast path, a quick probe stops before its first retransmission. A thorough probe also finds a slower path, or another one.
        private static readonly TimeSpan MinQuickTimeout = TimeSpan.FromMilliseconds(900), ThoroughTimeout = TimeSpan.FromSeconds(5);
        private static readonly TimeSpan ThoroughInterval = TimeSpan.FromSeconds(10), OldThoroughSpacing = TimeSpan.FromSeconds(15);
        private static readonly TimeSpan HintPeriod = TimeSpan.FromSeconds(1), DialPeriod = TimeSpan.FromSeconds(10), Retention = TimeSpan.FromMinutes(10);

        // Discovery alone may notice a departure minutes late, and then leaves the first stage early.
        private static readonly TimeSpan MaxBackgroundAge = TimeSpan.FromMinutes(1);

        // Each stage has its own budget, so that peers that left long ago do not delay the probes after a recent partition.
        private static readonly (TimeSpan MaxAge, TimeSpan Interval, TimeSpan Spacing)[] Stages =
        [
            (TimeSpan.FromMinutes(5), TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(0.1)),
            (TimeSpan.FromMinutes(15), TimeSpan.FromSeconds(1), TimeSpan.FromSeconds(0.9)),
            (TimeSpan.MaxValue, TimeSpan.FromSeconds(6), TimeSpan.FromSeconds(2)),
        ];

        private IReadOnlyList<TransportAddress> _addresses = addresses, _quickAddresses = lastPath is null ? addresses : [lastPath];
        private TimeSpan _startedAt = startedAt, _neededUntil = startedAt, _probeAt = startedAt, _thoroughAt = startedAt + (ThoroughInterval / 4), _openUntil;
        private TimeSpan _urgentUntil;
        private bool _isProbeReserved;

        /// <summary>The peer's last round-trip time, or zero if it is unknown. A quick probe lasts long enough for a handshake on that path.</summary>
        public TimeSpan Rtt { get; init; }

        private TimeSpan QuickTimeout => TimeMath.Min(TimeMath.Max(MinQuickTimeout, 2 * Rtt), ThoroughTimeout);

        /// <summary>Records a connection attempt, and returns whether it must wait. An attempt waits only if probes cover its addresses.</summary>
        /// <param name="candidates">The attempt's addresses.</param>
        /// <param name="probePeriod">How long the attempt's subsystem needs the peer.</param>
        /// <param name="now">The time.</param>
        public bool OnDial(IReadOnlyList<TransportAddress> candidates, TimeSpan probePeriod, TimeSpan now)
        {
            if (candidates.Except(_addresses).Any())
            {
                _addresses = _quickAddresses = candidates;
                OnHint(now);
            }

            // An address that has never answered may belong to somebody else, so its probes do not outlast the attempt.
            _neededUntil = TimeMath.Max(_neededUntil, now + (lastPath is null ? TimeMath.Min(probePeriod, DialPeriod) : probePeriod));
            if (probePeriod <= DialPeriod)
                _urgentUntil = TimeMath.Max(_urgentUntil, now + probePeriod);
            return now >= _openUntil && now < _neededUntil;
        }

        /// <summary>Lets connection attempts pass briefly, and restarts the schedule, because the peer may be reachable now.</summary>
        public void OnHint(TimeSpan now) => (_startedAt, _openUntil, _probeAt, _isProbeReserved) = (now, now + HintPeriod, now + HintPeriod, false);

        /// <summary>Returns when to call this method again, or null if the node has not needed the peer for minutes and forgets the outage.</summary>
        /// <param name="now">The time.</param>
        /// <param name="probe">The handshake that the caller must start, if any.</param>
        public TimeSpan? Advance(TimeSpan now, out (IReadOnlyList<TransportAddress> Addresses, TimeSpan Timeout)? probe)
        {
            probe = null;
            if (now >= _neededUntil && !_isProbeReserved)
                return now < _neededUntil + Retention ? _neededUntil + Retention : null;
            var stage = Array.FindIndex(Stages, limits => now - _startedAt < limits.MaxAge);
            if (stage == 0 && now >= _urgentUntil && now - _startedAt >= MaxBackgroundAge)
                stage = 1;
            if (now >= _probeAt && !_isProbeReserved)
            {
                (_probeAt, _isProbeReserved) = (TimeMath.Max(now, budget.FreeAt[stage]), true);
                budget.FreeAt[stage] = _probeAt + (Stages[stage].Spacing * Math.Min(_quickAddresses.Count, AddressesPerQuickProbe));
            }

            if (now < _probeAt)
                return _probeAt;
            var isThorough = now >= _thoroughAt && (stage == 0 || now >= budget.ThoroughFreeAt);
            if (isThorough)
                _thoroughAt = now + ThoroughInterval;
            if (isThorough && stage > 0)
                budget.ThoroughFreeAt = now + (OldThoroughSpacing * _addresses.Count);
            probe = isThorough ? (_addresses, ThoroughTimeout) : (_quickAddresses, QuickTimeout);
            (_probeAt, _isProbeReserved) = (now + Stages[stage].Interval, false);
            return _probeAt;
        }

        /// <summary>The earliest times of a node's next probes: of a quick probe in each stage, and of a thorough probe after the first stage.</summary>
        internal sealed class ProbeBudget
        {
            public TimeSpan[] FreeAt { get; } = new TimeSpan[Stages.Length];

            public TimeSpan ThoroughFreeAt { get; set; }
        }
    }
}
