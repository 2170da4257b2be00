using System.Runtime.ExceptionServices;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Storage.Protocol;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Keeps two values in a group's metadata file (named <c>group</c>) up to date: the layout, which is the schema of the serialized log
/// entries, and the history, which identifies the bootstrap, restore or disaster recovery that started the log. Only the group's event
/// loop uses this class.
/// </summary>
/// <remarks>
/// A failed write is retried and does not stop the group, because the file keeps its previous content. Such failures are expected on
/// Windows while a backup tool or a virus scanner is reading the file. Real disk failures are detected by the journal.
/// </remarks>
internal sealed class GroupFileRecorder(GroupContext context, DiskJobTracker jobs, GroupDirectory directory, LayoutRecord? storedLayout)
{
    private readonly RejoinTimer _retryTimer = new(context); // used only for its exponential backoff
    private (LayoutRecord? Layout, GroupHistory? History) _storedContent = (storedLayout, null); // Layout is null if schemas are not checked
    private (DiskJob Job, (LayoutRecord?, GroupHistory?) Content)? _pendingWrite;
    private LogCursor? _lastEntryAtOpen; // null once the log has changed
    private bool _hasWriteFailed;

    /// <summary>When a failed write will be retried, or <see cref="TimeSpan.MaxValue"/> if no retry is pending.</summary>
    public TimeSpan NextDeadline => _hasWriteFailed && _pendingWrite is null ? _retryTimer.Deadline : TimeSpan.MaxValue;

    /// <summary>Whether a write is in flight. Journal writes wait for it, so that entries never reach the disk before their metadata.</summary>
    public bool IsWriting => _pendingWrite is not null;

    /// <summary>
    /// Whether a restore or disaster recovery (a nonzero <c>RecoveryTerm</c>) has assigned a history id that is not in the file yet. Journal
    /// writes then wait even if writing the file fails. Otherwise the member could restart with the previous id and discard acknowledged writes.
    /// </summary>
    public bool HasUnsavedHistoryId { get; private set; }

    /// <summary>Records the log position and history found when the directory was opened.</summary>
    public void Initialize(LogCursor lastEntry, GroupHistory? history)
    {
        _lastEntryAtOpen = lastEntry;
        _storedContent.History = history;
    }

    /// <summary>Starts a write if the layout or the history has changed. Called after each iteration of the event loop.</summary>
    public void WriteIfChanged(LayoutRecord? layout, GroupHistory? history, LogCursor lastEntry)
    {
        // Keep the stored layout until the log changes, because until then the other members may reject the new layout as incompatible.
        // A member that had stored a rejected layout could not rejoin, even after a downgrade.
        if (lastEntry == _lastEntryAtOpen)
            layout = _storedContent.Layout;
        else
            _lastEntryAtOpen = null;
        if (_pendingWrite is ({ IsDone: true } job, var writtenContent))
            OnWriteCompleted(job.Error, writtenContent);
        HasUnsavedHistoryId = history is { RecoveryTerm.IsZero: false } && history.Id != _storedContent.History?.Id;
        if (_pendingWrite is not null)
            return;
        if (ReferenceEquals(layout, _storedContent.Layout) && ReferenceEquals(history, _storedContent.History))
            _hasWriteFailed = false;
        else if (context.Now >= _retryTimer.Deadline)
            StartWrite(layout, history);
    }

    private void StartWrite(LayoutRecord? layout, GroupHistory? history)
    {
        var job = new DiskJob(() => directory.UpdateMetadata(layout?.Text, history));
        _pendingWrite = (job, (layout, history));
        jobs.Start(job);
    }

    private void OnWriteCompleted(Exception? error, (LayoutRecord?, GroupHistory?) writtenContent)
    {
        _pendingWrite = null;
        if (error is null)
        {
            _storedContent = writtenContent;
            _hasWriteFailed = false;
            return;
        }

        if (error is not (IOException or UnauthorizedAccessException))
            ExceptionDispatchInfo.Throw(error);
        if (!_hasWriteFailed)
            LayoutsLog.NotRecorded(context.Logger, error, context.GroupId);
        _hasWriteFailed = true;
        _retryTimer.ScheduleRetry();
    }
}
