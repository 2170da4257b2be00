using Mosaik.FileSystem;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Storage.Protocol;

namespace Mosaik.Storage.Driver;

/// <summary>Keeps the <see cref="VotersFile"/> in a group's directory up to date. Only the group's event loop uses this class.</summary>
/// <remarks>
/// The file lets a restarted member remember the voters' names, and which voters have a disk. It is written in the background, and no operation
/// waits for it. A failed write is retried the next time the voters or their connections change. Disk failures are detected by the Raft log's writes.
/// </remarks>
internal sealed class VoterRecorder(GroupContext context, DiskJobTracker jobs, IDisk disk, IReadOnlyList<VoterRecord> storedVoters)
{
    private IReadOnlyList<VoterRecord> _lastVoters = storedVoters;
    private string? _lastWrittenText = VotersFile.Format(storedVoters);
    private DiskJob? _writeJob;

    /// <summary>Starts a write if the file is outdated. Called after each iteration of the event loop.</summary>
    public void WriteIfChanged(IReadOnlyList<VoterRecord> voters)
    {
        if (_writeJob is { IsDone: false })
            return;
        if (_writeJob?.Error is { } error)
        {
            GroupsLog.VotersNotRecorded(context.Logger, error, context.GroupId);
            _lastWrittenText = null;
        }

        _writeJob = null;
        if (voters.Count == 0 || ReferenceEquals(voters, _lastVoters))
            return;
        _lastVoters = voters;
        WriteTextIfChanged(VotersFile.Format(voters));
    }

    private void WriteTextIfChanged(string text)
    {
        if (string.Equals(text, _lastWrittenText, StringComparison.Ordinal))
            return;
        _lastWrittenText = text;
        jobs.Start(_writeJob = new DiskJob(() => TextFile.WriteText(disk, VotersFile.FileName, text)));
    }
}
