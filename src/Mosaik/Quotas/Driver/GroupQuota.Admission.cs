using System.Runtime.CompilerServices;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Quotas.Protocol;

namespace Mosaik.Quotas.Driver;

// Admission control: checks the quotas on the caller's thread before a write is submitted. Quotas are never checked when a command is
// applied, because replicas could then reach different results and diverge. Every member stores the write, so it must fit the tightest
// memory or disk quota among this node (Budget) and the other voters, which gossip reports of their usage (_members). Another member's disk is
// exempt if a quorum has more room.
internal sealed partial class GroupQuota
{
    // Other members may write concurrently, so this node's in-flight writes may use only 1/n of the free capacity, where n is the number of
    // members. n is capped at this value, because a smaller fraction would reject ordinary bursts.
    private const int MaxAssumedWriters = 4;

    private long _inFlightBytes, _backlogBytes;

    /// <summary>The work queue whose job handler is running in the current async flow, or null. Handlers may use the reserves.</summary>
    public static AsyncLocal<object?> HandlerQueue { get; } = new();

    public long GetFreeBytes(QuotaReserve reserve) => FindTightestQuota(reserve).FreeBytes;

    public void Release(long bytes)
    {
        Interlocked.Add(ref _inFlightBytes, -bytes);
        Budget.AddInFlight(-bytes);
    }

    public void Release(Reservation reservation)
    {
        Release(reservation.Bytes);
        if (reservation.BacklogBytes > 0)
            Interlocked.Add(ref _backlogBytes, -reservation.BacklogBytes);
    }

    public QuotaExceededException? CheckBacklog(long waitingBytes)
    {
        if (waitingBytes <= Budget.MaxWorkBytes)
            return null;
        return Report(new QuotaExceededException(
            $"A write to {context.GroupId:N} was refused, because {Usage.FormatBytes(waitingBytes)} of earlier writes are still waiting, and the "
            + "heap of this node has no room for more. Retry later, or limit the number of concurrent writes."));
    }

    /// <summary>Submits a write if it fits within the quotas, and reserves the capacity until the write completes.</summary>
    /// <param name="bytes">An upper bound on the number of bytes that the write adds to the state.</param>
    /// <param name="state">The argument to pass to both callbacks.</param>
    /// <param name="submit">Submits the write. It runs before this method returns, so writes keep their order.</param>
    /// <param name="getGrowth">
    /// Computes the exact number of bytes added. Called only if the upper bound does not fit, so that removals and overwrites are still
    /// admitted.
    /// </param>
    /// <param name="getReserve">Called only if the write does not fit. By default, job handlers get the full reserve, and other callers none.</param>
    /// <exception cref="QuotaExceededException">The write would exceed a quota.</exception>
    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    public async ValueTask<T> AdmitAsync<TState, T>(
        long bytes, TState state, Func<TState, ValueTask<T>> submit, Func<TState, long>? getGrowth = null, Func<TState, QuotaReserve>? getReserve = null)
    {
        var reservation = Reserve(bytes, state, getGrowth, getReserve);
        try
        {
            var result = await submit(state).ConfigureAwait(false);
            if (result is not null) // null means that a table has rejected the write
                CallerWrites.OnWritten();
            return result;
        }
        finally
        {
            Release(reservation);
        }
    }

    /// <summary>
    /// Reserves capacity like <see cref="AdmitAsync"/>, for a caller that submits and awaits the write itself. The caller must pass the
    /// result to <see cref="Release(Reservation)"/> afterwards.
    /// </summary>
    /// <exception cref="QuotaExceededException">The write would exceed a quota.</exception>
    public Reservation Reserve<TState>(long bytes, TState state, Func<TState, long>? getGrowth, Func<TState, QuotaReserve>? getReserve = null)
    {
        TransactionGuard.CheckWrite(this);
        if (TryReserve(bytes, QuotaReserve.None))
            return new(bytes, BacklogBytes: 0);

        // Overwrites and removals add nothing to the state, so only this check bounds them under overload.
        if (CheckBacklog(Volatile.Read(ref _backlogBytes)) is { } error)
            throw error;
        var exactBytes = getGrowth is null ? bytes : Math.Max(0, getGrowth(state));
        var reserve = getReserve?.Invoke(state) ?? (HandlerQueue.Value is null ? QuotaReserve.None : QuotaReserve.Full);
        if (!TryReserve(exactBytes, reserve))
            throw ReportQuotaExceeded(exactBytes);
        var backlogBytes = Math.Max(0, bytes - exactBytes);
        Interlocked.Add(ref _backlogBytes, backlogBytes);
        return new(exactBytes, backlogBytes);
    }

    /// <summary>
    /// Verifies that the group's state can grow to <paramref name="stateBytes"/> in total. Used before a bulk copy that must not fail
    /// halfway.
    /// </summary>
    /// <exception cref="QuotaExceededException">A state of that size would exceed a quota.</exception>
    public void ThrowIfStateExceedsQuota(long stateBytes) => Release(Reserve(Math.Max(0, stateBytes - Size.Memory), this, getGrowth: null));

    public bool IsOnSameNode(GroupQuota other) => Budget == other.Budget;

    public bool IsOnNodeOf(NodeBudget nodeBudget) => Budget == nodeBudget;

    public bool TryReserve(long bytes, QuotaReserve reserve)
    {
        var isAlone = Interlocked.Add(ref _inFlightBytes, bytes) == bytes;
        var otherInFlightBytes = Budget.AddInFlight(bytes);

        // Assume that each member has as many bytes in flight as this node.
        var writerCount = Math.Min(_members.Length + 1, MaxAssumedWriters);
        if (bytes == 0 || bytes + (otherInFlightBytes * writerCount) <= FindTightestQuota(reserve, isAlone).FreeBytes)
            return true;
        Release(bytes);
        return false;
    }

    // The member's report may be outdated. The member applies the same writes as this node, so assume that its state has since grown to the
    // size of the local state.
    private long GetGrowth(MemberUsage member) => member.Size is { } reportedSize ? Math.Max(0, Volatile.Read(ref _stateBytes) - reportedSize.Memory) : 0;

    // Member is null if the tightest quota is this node's.
    private (long FreeBytes, MemberUsage? Member, bool IsDisk) FindTightestQuota(QuotaReserve reserve, bool isAlone = false)
    {
        var tightestQuota = GetFreeCapacity(owner: null, Budget.Memory, Budget.Disk, growth: 0);
        foreach (var member in _members)
        {
            if (member is not { CanVote: true, Report: { } report })
                continue;

            var growth = GetGrowth(member);
            var memberQuota = GetFreeCapacity(member, report.Memory, report.Disk, growth);
            if (memberQuota.IsDisk && memberQuota.FreeBytes < tightestQuota.FreeBytes && HasQuorumWithMoreDisk(GetFreeDiskBytes(member)))
                memberQuota = GetFreeCapacity(member, report.Memory, new Usage(UsedBytes: 0, Usage.Unlimited), growth);
            if (memberQuota.FreeBytes < tightestQuota.FreeBytes)
                tightestQuota = memberQuota;
        }

        return tightestQuota;

        (long FreeBytes, MemberUsage? Member, bool IsDisk) GetFreeCapacity(MemberUsage? owner, Usage memory, Usage disk, long growth)
        {
            // Each byte of state needs several bytes on disk, for snapshots and logs.
            var diskCapacity = IsStoredOnDisk
                ? (disk.FreeBytes / QuotaRules.DiskAmplification) + GetReserveBytes(disk.Limit / QuotaRules.DiskAmplification)
                : long.MaxValue;
            var memoryReserve = GetReserveBytes(memory.Limit);
            if (owner is null && memoryReserve < Usage.Unlimited)
                memoryReserve = Math.Min(memoryReserve, Budget.MaxReserveBytes);
            var memoryCapacity = memory.FreeBytes + memoryReserve;
            return (Math.Min(diskCapacity, memoryCapacity) - growth, owner, IsDisk: diskCapacity < memoryCapacity);
        }

        long GetReserveBytes(long limit) => QuotaRules.GetReserveBytes(reserve, limit, isAlone);
    }

    public QuotaExceededException ReportQuotaExceeded(long bytes)
    {
        var (freeBytes, member, isDisk) = FindTightestQuota(QuotaReserve.None);
        var report = member?.Report ?? Budget.CreateReport([]);
        var (resource, usage, fix) = isDisk ? ("disk", report.Disk, UsageReport.DiskFix) : ("memory", report.Memory, report.MemoryFix);

        // Show the estimate that caused the rejection, which can be higher than the member's last report.
        usage = usage with { UsedBytes = usage.Limit - (freeBytes * (isDisk ? QuotaRules.DiskAmplification : 1)) };
        var node = member is null ? "this node" : $"the voter {member.Name ?? member.Entry.Id.ToString("S", null)}";
        var certainty = bytes <= freeBytes ? "with the writes in flight it could" : "it would";
        return Report(new QuotaExceededException(
            $"A write of {Usage.FormatBytes(bytes)} to {context.GroupId:N} was refused, because {certainty} "
            + $"exceed the {resource} quota of {node} ({usage} {(isDisk ? "used or reserved" : "in use")}). Reads and removals continue. {fix}"));
    }

    private QuotaExceededException Report(QuotaExceededException error)
    {
        context.Metrics.RecordQuotaExceeded();
        Budget.RequestCheck?.Invoke(); // request a new measurement, because the last one may be outdated
        if (context.LogLimiter.ShouldLog(nameof(QuotasLog.Refused), out _))
            QuotasLog.Refused(context.Logger, error.Message);
        return error;
    }
}
