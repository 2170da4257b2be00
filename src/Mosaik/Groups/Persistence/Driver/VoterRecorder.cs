using Mosaik.FileSystem;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>Keeps the <see cref="VotersFile"/> of an open directory up to date. It belongs to the group's loop.</summary>
/// <remarks>Nothing waits for the file. A failed write is repeated when the voters or the bonds change, and the journal detects a failed disk.</remarks>
internal sealed class VoterRecorder(GroupContext context, DiskJobs jobs, IDisk disk, IReadOnlyList<VoterRecord> stored)
{
    private IReadOnlyList<VoterRecord> _seen = stored;
    private string? _text = VotersFile.Format(stored);
    private DiskJob? _writing;

    /// <summary>After a step: starts a write if the file is outdated.</summary>
    public void Plan(IReadOnlyList<VoterRecord> voters)
    {
        if (_writing is { IsDone: false })
            return;
        if (_writing?.Error is { } error)
        {
            GroupsLog.VotersNotRecorded(context.Logger, error, context.GroupId);
            _text = null;
        }

        _writing = null;
        if (voters.Count == 0 || ReferenceEquals(voters, _seen))
            return;
        _seen = voters;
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
