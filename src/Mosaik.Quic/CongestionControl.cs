namespace Mosaik.Quic;

/// <summary>How a sender finds out how fast it may send. Each end chooses for what it sends; the peer need not know.</summary>
public enum CongestionControl
{
    /// <summary>
    /// CUBIC (RFC 9438), as most TCP senders: every loss counts as congestion. It shares a line fairly with them, and is slow where
    /// a long way loses packets for other reasons.
    /// </summary>
    Cubic,

    /// <summary>
    /// BBR: sends at the rate that it measures, and keeps it at some percent of random loss. It keeps long queues short; where the
    /// queue is short and shared, it takes more than its share from CUBIC.
    /// </summary>
    Bbr,
}
