using System.Runtime.ExceptionServices;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Layouts;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>
/// Keeps the layout and the history in the file <c>group</c> up to date, because they describe the entries. It belongs to the group's loop.
/// </summary>
/// <remarks>
/// A write that fails is retried, and does not stop the group: the file still has the previous content, and Windows refuses to replace it
/// whenever a backup or a virus scanner is reading it. The journal detects a disk that has really failed.
/// </remarks>
/// <param name="context">The group's context.</param>
/// <param name="jobs">Runs the writes.</param>
/// <param name="folder">The directory.</param>
/// <param name="stored">The layout that the directory has; null if types are not checked.</param>
internal sealed class GroupFileRecorder(GroupContext context, DiskJobs jobs, GroupFolder folder, LayoutRecord? stored)
{
    private readonly RejoinTimer _retry = new(context);
    private (LayoutRecord? Layout, GroupHistory? History) _stored = (stored, null);
    private (DiskJob Job, (LayoutRecord?, GroupHistory?) Content)? _writing;
    private LogCursor? _openedAt;
    private bool _isFailing;

    /// <summary>When a failed write is retried.</summary>
    public TimeSpan NextDeadline => _isFailing && _writing is null ? _retry.Deadline : TimeSpan.MaxValue;

    /// <summary>Whether a write is in flight. The journal waits for it, so that a crash leaves no entry that the stored record does not describe.</summary>
    public bool IsWriting => _writing is not null;

    /// <summary>
    /// Whether the file lacks the id of a recovery. The journal then waits even after a failure, because a member that restarted with the
    /// previous id would discard the writes that it has acknowledged since.
    /// </summary>
    public bool LacksRecovery { get; private set; }

    /// <summary>
    /// Sets the log position and history that the directory was opened with. The layout is not written until the log changes, because the
    /// group may still reject this release. Its recorded layout would then conflict with the group even after a downgrade.
    /// </summary>
    public void Start(LogCursor last, GroupHistory? history) => (_openedAt, _stored.History) = (last, history);

    /// <summary>After a step: starts a write if the content has changed.</summary>
    /// <param name="layout">The member's layout record.</param>
    /// <param name="history">Its history.</param>
    /// <param name="last">The end of its log.</param>
    public void Plan(LayoutRecord? layout, GroupHistory? history, LogCursor last)
    {
        if (last == _openedAt)
            layout = _stored.Layout;
        else
            _openedAt = null;
        if (_writing is ({ IsDone: true } job, var written))
            Complete(job.Error, written);
        LacksRecovery = history is { RecoveryTerm.IsZero: false } && history.Id != _stored.History?.Id;
        if (_writing is not null)
            return;
        if (ReferenceEquals(layout, _stored.Layout) && ReferenceEquals(history, _stored.History))
            _isFailing = false;
        else if (context.Now >= _retry.Deadline)
            Write(layout, history);
    }

    private void Write(LayoutRecord? layout, GroupHistory? history)
    {
        var next = new DiskJob(() => folder.Record(layout?.Text, history));
        _writing = (next, (layout, history));
        jobs.Start(next);
    }

    private void Complete(Exception? error, (LayoutRecord?, GroupHistory?) written)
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
