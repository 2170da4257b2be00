using System.Net;
using System.Runtime.CompilerServices;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Groups;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>A Mosaik group member that generates load in benchmarks R1 to R3.</summary>
internal sealed class GroupBenchMember : ConsensusMember
{
    private BenchGroup? _member;
    private byte[] _command = [];

    /// <summary>In feed mode, commands are counted when they are committed, not when they are submitted.</summary>
    protected override long CompletedCount =>
        Plan.IsFeed && _member is { } member ? (long)member.Group.Committed.Value : base.CompletedCount;

    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        // Subtract the length prefix, so that the encoded command has the requested size.
        _command = new byte[Plan.Size - (Plan.Size <= 128 ? 1 : 2)];
        _member = await BenchGroup.StartAsync(localEndPoint, all, Plan);
    }

    // OpenAsync sets _member before the methods below run.
    protected override async Task WaitForLeadershipAsync(CancellationToken cancellationToken) =>
        await _member!.Group.When.IsLeader().WaitAsync(cancellationToken);

    protected override ValueTask ExecuteAsync(ReadOnlyMemory<byte> command) =>
        Discard(Plan.IsFeed ? _member!.Group.FeedAsync(_command) : _member!.Group.ExecuteAsync(_command));

    protected override bool IsLossOfLeadership(Exception failure) => failure is GroupOfflineException;

    protected override ValueTask CloseAsync() => _member?.DisposeAsync() ?? ValueTask.CompletedTask;

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder))]
    private static async ValueTask Discard(ValueTask<LogIndex> index) => await index;
}
