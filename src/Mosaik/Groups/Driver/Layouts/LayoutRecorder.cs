using System.Runtime.ExceptionServices;
using Mosaik.Groups.Persistence.Driver;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Layouts;

namespace Mosaik.Groups.Driver.Layouts;

/// <summary>
/// Stores in an open directory what peers have revealed about their releases, because their entries end up there. It belongs to the group's loop.
/// </summary>
/// <remarks>
/// A write that fails is retried, and does not stop the group: the file still has the previous layout, and Windows refuses to replace it
/// whenever a backup or a virus scanner is reading it. The journal detects a disk that has really failed.
/// </remarks>
/// <param name="context">The group's context.</param>
/// <param name="jobs">Runs the writes.</param>
/// <param name="folder">The directory.</param>
/// <param name="stored">The record that the directory has.</param>
internal sealed class LayoutRecorder(GroupContext context, DiskJobs jobs, GroupFolder folder, LayoutRecord stored)
{
    private readonly RejoinTimer _retry = new(context);
    private LayoutRecord _stored = stored;
    private (DiskJob Job, LayoutRecord Record)? _writing;
    private LogCursor? _openedAt;
    private bool _isFailing;

    /// <summary>When a failed write is retried.</summary>
    public TimeSpan NextDeadline => _isFailing && _writing is null ? _retry.Deadline : TimeSpan.MaxValue;

    /// <summary>Whether a write is in flight. The journal waits for it, so that a crash leaves no entry that the stored record does not describe.</summary>
    public bool IsWriting => _writing is not null;

    /// <summary>
    /// Writes nothing while the log ends at a position. The group may still refuse this release, and a directory that had recorded it would
    /// then conflict with the group even after a rollback.
    /// </summary>
    public void DeferWhile(LogCursor last) => _openedAt = last;

    /// <summary>After a turn: starts a write if the record has changed.</summary>
    /// <param name="current">The member's record.</param>
    /// <param name="last">The end of its log.</param>
    public void Plan(LayoutRecord current, LogCursor last)
    {
        if (last == _openedAt)
            return;
        _openedAt = null;
        if (_writing is ({ IsDone: true } job, var written))
            Complete(job.Error, written);
        if (_writing is not null || ReferenceEquals(current, _stored) || context.Now < _retry.Deadline)
            return;
        var next = new DiskJob(() => folder.RecordLayout(current.Text));
        _writing = (next, current);
        jobs.Start(next);
    }

    private void Complete(Exception? error, LayoutRecord written)
    {
        _writing = null;
        if (error is null)
        {
            (_stored, _isFailing) = (written, false);
            return;
        }

        if (error is not (IOException or UnauthorizedAccessException))
            ExceptionDispatchInfo.Throw(error);
        if (!_isFailing)
            LayoutsLog.NotRecorded(context.Logger, error, context.GroupId);
        _isFailing = true;
        _retry.Schedule();
    }
}
