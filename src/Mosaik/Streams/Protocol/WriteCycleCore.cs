using System.Runtime.InteropServices;

namespace Mosaik.Streams.Protocol;

/// <summary>A consumer or shared subscription whose full buffer blocks a producer's writes.</summary>
/// <param name="Receiver">Its identity.</param>
/// <param name="Count">The number of its buffered messages.</param>
/// <param name="Bytes">The size of those messages with their frame headers.</param>
/// <param name="Buffers">The number of buffers that it may fill without the reserve: one for each member.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct FullReceiver(object Receiver, long Count, long Bytes, int Buffers = 1);

/// <summary>What happens to a reader's write while a buffer is full.</summary>
internal enum CycleVerdict
{
    /// <summary>A full receiver does not wait for the reader, so it will free space.</summary>
    Wait,

    /// <summary>The write would wait for itself, so it is accepted beyond the buffer.</summary>
    UseReserve,

    /// <summary>The write would wait for itself, and the reserve is used up.</summary>
    Exhausted,
}

/// <summary>
/// Keeps one producer's writes from waiting for themselves (docs/protocol/streams.md#write-cycles). A <i>reader</i> is a consumer or member whose
/// loop or handler writes. A write is on a cycle if each full receiver has reported that it waits for the write's reader. Every deadlock has such
/// a write, and a pipeline without a cycle has none.
/// </summary>
internal sealed class WriteCycleCore(string stream, int bufferSize, long maxBufferedBytes)
{
    /// <summary>The size of the reserve in messages, as a multiple of the buffer size.</summary>
    public const int ReserveFactor = 64;

    /// <summary>How long nothing may move with an exhausted reserve before a write fails. It is below the default stall timeout.</summary>
    public static readonly TimeSpan FailureDelay = TimeSpan.FromSeconds(2);

    // Flow control frees space in steps of up to half its window. With less than this, half a reserve could not bridge one step.
    private const long MinReserveBytes = 2 * 1024 * 1024;

    private readonly Dictionary<(object Receiver, ulong Reader), (WaitPath Path, TimeSpan ExpiresAt)> _paths = [];
    private readonly Dictionary<object, int> _pathCounts = [];
    private TimeSpan _nextCleanupAt, _lastExpiresAt, _failsUntil;

    /// <summary>Returns whether a buffer has exceeded its limits by the whole reserve, or by a share of it.</summary>
    public static bool IsExhausted(FullReceiver receiver, int bufferSize, long maxBufferedBytes, double share = 1) =>
        receiver.Bytes >= (receiver.Buffers + share) * maxBufferedBytes
        || (receiver.Count >= (receiver.Buffers + (share * ReserveFactor)) * bufferSize && receiver.Bytes >= share * MinReserveBytes);

    /// <summary>Whether any receiver waits for a reader. If not, each write simply waits.</summary>
    public bool HasReports(TimeSpan now) => now < _lastExpiresAt;

    public void OnReport(object receiver, List<WaitPath> paths, TimeSpan now)
    {
        RemoveExpired(now);
        _lastExpiresAt = now + WaitReport.Lifetime;
        foreach (var path in paths)
        {
            if (!_paths.ContainsKey((receiver, path.Reader)))
            {
                if (_pathCounts.GetValueOrDefault(receiver) >= WaitReport.MaxPaths)
                    continue;
                _pathCounts[receiver] = _pathCounts.GetValueOrDefault(receiver) + 1;
            }

            _paths[(receiver, path.Reader)] = (path, _lastExpiresAt);
        }
    }

    /// <summary>Returns the readers that a blocked write waits for. Unless it has the reporting reader's mark, the paths are only presumed.</summary>
    public List<WaitPath> GetPaths(List<FullReceiver> receivers, TimeSpan now, bool isMarked = true)
    {
        var isUrgent = receivers.Exists(IsFullForTrials);
        return
        [
            .. from pair in _paths
               where now < pair.Value.ExpiresAt && receivers.Exists(full => full.Receiver == pair.Key.Receiver)
               orderby pair.Key.Reader
               let path = WaitReport.Extend(stream, pair.Value.Path)
               select isMarked ? path : path with { Reader = WaitReport.Presume(path.Reader, isUrgent) },
        ];
    }

    /// <summary>Decides about a write of <paramref name="reader"/>. <paramref name="cycle"/> names the streams of an exhausted cycle.</summary>
    public CycleVerdict Decide(ulong reader, List<FullReceiver> receivers, TimeSpan now, out string? cycle)
    {
        cycle = null;
        foreach (var full in receivers)
        {
            // A presumed path may lend the reserve, but is no reason to fail a write.
            var (path, isExhausted) = (FindPath(full, reader, now), IsExhausted(full, bufferSize, maxBufferedBytes));
            if (path is null && (isExhausted || FindPath(full, WaitReport.Presume(reader, isUrgent: true), now) is null))
                return CycleVerdict.Wait;
            if (isExhausted && path is not null)
                cycle ??= WaitReport.Extend(stream, path).Streams + stream;
        }

        return receivers.Count == 0 ? CycleVerdict.Wait : cycle is null ? CycleVerdict.UseReserve : CycleVerdict.Exhausted;
    }

    /// <summary>Returns whether a <see cref="CycleProbeCore"/> may admit writes for a reader.</summary>
    public bool MayBeOnCycle(ulong reader, List<FullReceiver> receivers, TimeSpan now) => receivers.Count > 0 && receivers.TrueForAll(full =>
        !IsFullForTrials(full) && (FindPath(full, reader, now)
            ?? FindPath(full, WaitReport.Presume(reader, isUrgent: true), now) ?? FindPath(full, WaitReport.Presume(reader, isUrgent: false), now)) is not null);

    /// <summary>
    /// Returns whether a write with an exhausted reserve fails now. Writes that follow a failure do not wait again, so that a reader which
    /// catches the error can empty the buffer at full speed.
    /// </summary>
    /// <param name="stuckSince">Since when the write has waited for the exhausted reserve.</param>
    /// <param name="now">Monotonic time.</param>
    public bool TryFail(TimeSpan stuckSince, TimeSpan now)
    {
        if (now >= _failsUntil && now - stuckSince < FailureDelay)
            return false;
        _failsUntil = now + FailureDelay;
        return true;
    }

    // Trials get half the reserve, so that they make no marked write fail.
    private bool IsFullForTrials(FullReceiver full) => IsExhausted(full, bufferSize, maxBufferedBytes, share: 0.5);

    private WaitPath? FindPath(FullReceiver full, ulong reader, TimeSpan now) =>
        _paths.TryGetValue((full.Receiver, reader), out var report) && now < report.ExpiresAt ? report.Path : null;

    private void RemoveExpired(TimeSpan now)
    {
        if (now < _nextCleanupAt)
            return;
        _nextCleanupAt = now + WaitReport.Lifetime;
        foreach (var (key, report) in _paths)
        {
            if (now >= report.ExpiresAt && _paths.Remove(key) && --_pathCounts[key.Receiver] == 0)
                _pathCounts.Remove(key.Receiver);
        }
    }
}
