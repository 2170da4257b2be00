namespace Mosaik.Quic;

/// <summary>
/// The congestion control algorithm of a sender. Each side chooses its own algorithm, independently of the peer.
/// </summary>
public enum CongestionControl
{
    /// <summary>
    /// CUBIC (RFC 9438), which most TCP senders use. It treats every loss as congestion, so it shares a link fairly
    /// with TCP but is slow on high-latency links with random packet loss.
    /// </summary>
    Cubic,

    /// <summary>
    /// BBR, which sends at the measured delivery rate and tolerates a few percent of random packet loss. BBR keeps queuing delay low on
    /// links with large buffers. On a shared link with a small buffer, it takes more than its fair share of bandwidth from CUBIC senders.
    /// </summary>
    Bbr,

    /// <summary>
    /// Chooses for each path. A path starts with <see cref="Cubic"/>, and switches to <see cref="Bbr"/> if its round trip takes at least
    /// 10 ms and it loses packets frequently.
    /// </summary>
    Auto = -1,
}
