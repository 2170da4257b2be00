using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Sync;

/// <summary>Limits the entries per request to a legacy peer, which sends them in one message of any size.</summary>
/// <remarks>
/// The limit starts small and doubles while responses stay small. An oversized message closes the bond, so the loss of a bond during a
/// request halves the limit until a catch-up completes.
/// </remarks>
internal sealed class LegacyBatchLimit(long answerBytes)
{
    internal const int First = 16;

    private readonly Dictionary<PeerId, int> _open = [];
    private int _next = First;
    private int _most = int.MaxValue / 2;

    /// <summary>The current limit.</summary>
    public int Count => Math.Min(_next, _most);

    /// <summary>Starts small again, because a new catch-up may need larger entries.</summary>
    public void Begin() => _next = First;

    public void Asked(PeerId member, ulong count) => _open[member] = (int)Math.Min(count, int.MaxValue);

    public void Answered(PeerId member, int count, long bytes)
    {
        _open.Remove(member);
        if (count == 0)
            return;
        var fitting = Math.Clamp(answerBytes * count / Math.Max(bytes, 1), 1, int.MaxValue / 2);
        _next = (int)Math.Min(fitting, Math.Max(_next, count) * 2L);
    }

    public void Gone(PeerId member)
    {
        if (_open.Remove(member, out var count))
            _most = Math.Max(1, Math.Min(_most, count) / 2);
    }

    public void Completed() => _most = int.MaxValue / 2;
}
