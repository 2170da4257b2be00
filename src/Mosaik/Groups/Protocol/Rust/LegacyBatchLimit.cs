using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Rust;

/// <summary>
/// Limits how many log entries are requested at a time from a legacy (Rust) peer. Such a peer returns all requested entries in one message,
/// regardless of their size.
/// </summary>
/// <remarks>
/// The limit starts small, and doubles as long as the responses stay small. An oversized response closes the connection. If the connection
/// closes during a request, the limit is therefore halved until a catch-up completes.
/// </remarks>
internal sealed class LegacyBatchLimit(long responseBytes)
{
    internal const int First = 16;

    private readonly Dictionary<PeerId, int> _pendingRequests = [];
    private int _next = First;
    private int _max = int.MaxValue / 2;

    public int Count => Math.Min(_next, _max);

    /// <summary>Resets the limit for a new catch-up, whose entries may be larger than the previous entries.</summary>
    public void Begin() => _next = First;

    public void OnRequest(PeerId member, ulong count) => _pendingRequests[member] = (int)Math.Min(count, int.MaxValue);

    public void OnResponse(PeerId member, int count, long bytes)
    {
        _pendingRequests.Remove(member);
        if (count == 0)
            return;
        var fitting = Math.Clamp(responseBytes * count / Math.Max(bytes, 1), 1, int.MaxValue / 2);
        _next = (int)Math.Min(fitting, Math.Max(_next, count) * 2L);
    }

    public void OnBondDown(PeerId member)
    {
        if (_pendingRequests.Remove(member, out var count))
            _max = Math.Max(1, Math.Min(_max, count) / 2);
    }

    public void OnCatchUpCompleted() => _max = int.MaxValue / 2;
}
