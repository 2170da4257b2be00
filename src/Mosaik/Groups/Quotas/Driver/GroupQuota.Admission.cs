using System.Runtime.CompilerServices;
using Mosaik.Groups.Quotas.Protocol;

namespace Mosaik.Groups.Quotas.Driver;

// Admits writes before they are submitted, on the caller's thread. Apply never checks a quota, because replicas would diverge.
internal sealed partial class GroupQuota
{
    // Other members write at the same time, so each may fill only a share of the room. Smaller shares would refuse ordinary bursts.
    private const int MaxShares = 4;

    public void Release(long bytes) => Budget.AddInFlight(-bytes);

    /// <summary>Submits a write if there is room for it, and holds that room until the write has ended.</summary>
    /// <param name="bytes">An upper bound of the write's growth.</param>
    /// <param name="state">The argument of the functions.</param>
    /// <param name="submit">Submits the write. It runs before this method returns, so writes keep their order.</param>
    /// <param name="growthOf">Computes the exact growth if the upper bound does not fit, so that removals and overwrites pass.</param>
    /// <exception cref="QuotaExceededException">There is no room.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<T> AdmitAsync<TState, T>(long bytes, TState state, Func<TState, ValueTask<T>> submit, Func<TState, long>? growthOf = null)
    {
        bytes = Reserve(bytes, state, growthOf);
        try
        {
            return await submit(state).ConfigureAwait(false);
        }
        finally
        {
            Release(bytes);
        }
    }

    /// <summary>The first half of <see cref="AdmitAsync"/>, for a caller that awaits the write anyway. Returns the size to release.</summary>
    /// <exception cref="QuotaExceededException">There is no room.</exception>
    public long Reserve<TState>(long bytes, TState state, Func<TState, long>? growthOf) =>
        TryReserve(bytes) || (growthOf is not null && TryReserve(bytes = Math.Max(0, growthOf(state)))) ? bytes : throw Refuse(bytes);

    /// <summary>Checks that the group can grow to a total size, before a bulk copy that must not stop halfway.</summary>
    /// <exception cref="QuotaExceededException">There is no room.</exception>
    public void RequireRoomFor(long stateBytes) => Release(Reserve(Math.Max(0, stateBytes - Size.Memory), this, growthOf: null));

    private bool TryReserve(long bytes)
    {
        var inFlight = Budget.AddInFlight(bytes);
        if (bytes == 0 || bytes + (inFlight * Math.Min(_members.Length + 1, MaxShares)) <= FindSmallest().Room)
            return true;
        Release(bytes);
        return false;
    }

    private (long Room, MemberUsage? Member, bool IsDisk) FindSmallest()
    {
        var smallest = RoomOn(null, Budget.Memory, Budget.Disk, 0);
        foreach (var member in _members)
        {
            // The member applies the same writes as this node, so it has grown by as much since its report.
            if (member is { MayVote: true, Report: { } report }
                && RoomOn(member, report.Memory, report.Disk, Math.Max(0, (Volatile.Read(ref _state) - member.Size?.Memory) ?? 0)) is var other
                && other.Room < smallest.Room)
                smallest = other;
        }

        return smallest;
    }

    private (long Room, MemberUsage? Member, bool IsDisk) RoomOn(MemberUsage? member, Usage memory, Usage disk, long growth) =>
        IsStored && disk.Room / QuotaRules.DiskCopies is var room && room < memory.Room ? (room - growth, member, true) : (memory.Room - growth, member, false);

    private QuotaExceededException Refuse(long bytes)
    {
        var (room, member, isDisk) = FindSmallest();
        var report = member?.Report ?? Budget.Report([]);
        var (resource, usage, fix) = isDisk ? ("disk", report.Disk, UsageReport.DiskFix) : ("memory", report.Memory, report.MemoryFix);
        usage = usage with { Used = usage.Limit - (room * (isDisk ? QuotaRules.DiskCopies : 1)) };
        var node = member is null ? "this node" : $"the voter {member.Name ?? member.Entry.Id.ToString("S", null)}";
        var error = new QuotaExceededException(
            $"A write of {Usage.TextOf(bytes)} to {context.GroupId:N} was refused, because {(bytes <= room ? "with the writes in flight it could" : "it would")} "
            + $"exceed the {resource} quota of {node} ({usage} in use). Reads and removals continue. {fix}");
        context.Metrics.Refused();
        Budget.Changed?.Invoke(); // the measurements may be outdated
        if (context.LogLimiter.TryPass(nameof(QuotasLog.Refused), out _))
            QuotasLog.Refused(context.Logger, error.Message);
        return error;
    }
}
