using System.Runtime.ExceptionServices;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Layouts;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>
/// Keeps two values in a group's metadata file (named <c>group</c>) up to date: the layout, which is the schema of the serialized log
/// entries, and the history, which identifies the bootstrap, restore or recovery that started the log. Only the group's event loop uses
/// this class.
/// </summary>
/// <remarks>
/// A failed write is retried and does not stop the group, because the file keeps its previous content. Such failures are expected on
/// Windows while a backup tool or a virus scanner is reading the file. Real disk failures are detected by the journal.
/// </remarks>
/// <param name="context">The group's context.</param>
/// <param name="jobs">Runs the writes.</param>
/// <param name="folder">The directory.</param>
/// <param name="stored">The layout that is currently in the file, or null if type checking is disabled.</param>
internal sealed class GroupFileRecorder(GroupContext context, DiskJobs jobs, GroupFolder folder, LayoutRecord? stored)
{
    private readonly RejoinTimer _retry = new(context);
    private (LayoutRecord? Layout, GroupHistory? History) _stored = (stored, null);
    private (DiskJob Job, (LayoutRecord?, GroupHistory?) Content)? _writing;
    private LogCursor? _openedAt;
    private bool _isFailing;

    /// <summary>When a failed write will be retried, or <see cref="TimeSpan.MaxValue"/> if no retry is pending.</summary>
    public TimeSpan NextDeadline => _isFailing && _writing is null ? _retry.Deadline : TimeSpan.MaxValue;

    /// <summary>Whether a write is in flight. Journal writes wait for it, so that entries never reach the disk before their metadata.</summary>
    public bool IsWriting => _writing is not null;

    /// <summary>
    /// Whether a recovery has assigned a new history id that is not in the file yet. Journal writes then stay delayed even if writing the
    /// file fails. Otherwise the member could restart with the previous id and discard writes that it has acknowledged.
    /// </summary>
    public bool HasUnsavedRecoveryId { get; private set; }

    /// <summary>
    /// Records the log position and history found when the directory was opened. A new layout is written only after the log changes,
    /// because until then the other members may reject it as incompatible. A member that had stored a rejected layout could not rejoin,
    /// even after a downgrade.
    /// </summary>
    public void Start(LogCursor last, GroupHistory? history) => (_openedAt, _stored.History) = (last, history);

    /// <summary>Starts a write if the layout or the history has changed. Called after each iteration of the event loop.</summary>
    /// <param name="layout">The member's layout record.</param>
    /// <param name="history">The member's history.</param>
    /// <param name="last">The position of the member's last log entry.</param>
    public void WriteIfChanged(LayoutRecord? layout, GroupHistory? history, LogCursor last)
    {
        if (last == _openedAt)
            layout = _stored.Layout;
        else
            _openedAt = null;
        if (_writing is ({ IsDone: true } job, var written))
            Complete(job.Error, written);
        HasUnsavedRecoveryId = history is { RecoveryTerm.IsZero: false } && history.Id != _stored.History?.Id;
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
        _retry.ScheduleRetry();
    }
}
