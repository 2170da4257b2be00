using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Lifecycle;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Driver;

/// <summary>Probes the file lock of a group in the machine directory, as <see cref="TakeoverCore"/> decides. Used on the group's event loop.</summary>
internal sealed class TakeoverDriver(GroupContext context, IDirectoryLock directoryLock)
{
    private readonly TakeoverCore _core = new();
    private volatile bool _isWriter = context.Options.Role != GroupRole.Learner;

    public bool IsHolder => directoryLock.IsHeld;

    public TimeSpan NextDeadline => _core.NextDeadline;

    /// <summary>Why a learner has no leader, or null if that is not known.</summary>
    public string? WaitReason => _isWriter || !IsInDirectory
        ? directoryLock.Obstacle
        : "this process only reads it, and no process that has it open for writing answers";

    // A node that has found the group on a cluster with Replicas joins that group, as a learner.
    private bool IsInDirectory => context.Safety == Safety.ThisMachine;

    /// <summary>Lets a member that has joined as a reader take the lock. Thread-safe.</summary>
    public void BecomeWriter() => _isWriter = true;

    /// <summary>Tries to take the lock for a member that starts. A member that cannot open the journal leaves the lock to other processes.</summary>
    public Task StartAsync(bool mayOpenJournal)
    {
        if (mayOpenJournal && _isWriter && IsInDirectory)
            return directoryLock.TryAcquireAsync();
        directoryLock.Release();
        return Task.CompletedTask;
    }

    /// <summary>Collects the last probe, and starts the next one if it is due.</summary>
    public void Advance(RaftCore core, BondManager bonds, bool mayOpenJournal)
    {
        directoryLock.Advance();
        var seesOtherVoter = false;
        foreach (var bond in bonds.All)
            seesOtherVoter |= bond.Extension?.Role == GroupRole.Voter;
        if (!mayOpenJournal && !core.CanVote)
            directoryLock.Release();
        var isInDoubt = mayOpenJournal && _isWriter && IsInDirectory && TakeoverCore.IsInDoubt(IsHolder, core.IsOnline, core.PendingCount > 0, seesOtherVoter);
        if (_core.ShouldProbe(isInDoubt, context.NodeContext.Definitions.Count, context.Now))
            directoryLock.StartProbe();
    }
}
