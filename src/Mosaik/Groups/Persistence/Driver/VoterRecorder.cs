using Mosaik.FileSystem;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>Keeps the <see cref="VotersFile"/> in a group's directory up to date. Only the group's event loop uses this class.</summary>
/// <remarks>
/// The file is written in the background, and no operation waits for it. A failed write is retried the next time the voters or their
/// connections change. Detecting disk failures is left to the journal.
/// </remarks>
internal sealed class VoterRecorder(GroupContext context, DiskJobs jobs, IDisk disk, IReadOnlyList<VoterRecord> stored)
{
    private IReadOnlyList<VoterRecord> _lastVoters = stored;
    private string? _text = VotersFile.Format(stored);
    private DiskJob? _writing;

    /// <summary>Starts a write if the file is outdated. Called after each iteration of the event loop.</summary>
    public void WriteIfChanged(IReadOnlyList<VoterRecord> voters)
    {
        if (_writing is { IsDone: false })
            return;
        if (_writing?.Error is { } error)
        {
            GroupsLog.VotersNotRecorded(context.Logger, error, context.GroupId);
            _text = null;
        }

        _writing = null;
        if (voters.Count == 0 || ReferenceEquals(voters, _lastVoters))
            return;
        _lastVoters = voters;
        Write(VotersFile.Format(voters));
    }

    private void Write(string text)
    {
        if (string.Equals(text, _text, StringComparison.Ordinal))
            return;
        _text = text;
        jobs.Start(_writing = new DiskJob(() => TextFile.WriteText(disk, VotersFile.FileName, text)));
    }
}
