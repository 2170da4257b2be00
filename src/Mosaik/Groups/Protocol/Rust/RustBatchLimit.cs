using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Rust;

/// <summary>
/// Limits how many log entries are requested at a time from a Rust peer, which lacks the .NET
/// extensions. Such a peer returns all requested entries in one message, regardless of their size.
/// </summary>
/// <remarks>
/// The limit starts small, and doubles as long as the responses stay small. An oversized response closes the connection (the bond). If that
/// happens during a request, a ceiling of half the requested count applies until a catch-up completes.
/// </remarks>
internal sealed class RustBatchLimit(long maxResponseBytes)
{
    internal const int InitialLimit = 16;

    private const int Unlimited = int.MaxValue / 2; // can be doubled without overflow

    private readonly Dictionary<PeerId, int> _pendingRequests = []; // the number of entries requested from each peer
    private int _limit = InitialLimit;
    private int _ceiling = Unlimited;

    public int MaxEntries => Math.Min(_limit, _ceiling);

    /// <summary>Resets the limit for a new catch-up, whose entries may be larger than the previous entries.</summary>
    public void Reset() => _limit = InitialLimit;

    public void OnRequest(PeerId peer, ulong count) => _pendingRequests[peer] = (int)Math.Min(count, int.MaxValue);

    public void OnResponse(PeerId peer, int count, long bytes)
    {
        _pendingRequests.Remove(peer);
        if (count == 0)
            return;
        var entriesThatFit = Math.Clamp(maxResponseBytes * count / Math.Max(bytes, 1), 1, Unlimited);
        _limit = (int)Math.Min(entriesThatFit, Math.Max(_limit, count) * 2L);
    }

    public void OnBondDown(PeerId peer)
    {
        if (_pendingRequests.Remove(peer, out var count))
            _ceiling = Math.Max(1, Math.Min(_ceiling, count) / 2);
    }

    public void OnCatchUpCompleted() => _ceiling = Unlimited;
}
