using System.Runtime.CompilerServices;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Watching;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Groups;

// The change feed: the commands that this member has applied, for any number of readers.
public partial class Group<TCommand, TQuery, TResult>
{
    /// <summary>
    /// Watches the group. The change feed delivers each command after a checkpoint once, in log order, and then waits for more. It works on
    /// every member that sets <see cref="GroupOptions.WatchCapacity"/>, and a slow reader never delays the group.
    /// </summary>
    /// <remarks>
    /// <para>The feed delivers a gap (<see cref="GroupChange{TCommand}.IsGap"/>) if this member has evicted a command that the reader needs,
    /// or has loaded a snapshot that is newer than the reader's position. It also delivers a gap if a rollback or restore has discarded that
    /// position. If the checkpoint is ahead of this member, the feed waits for the member to catch up.</para>
    /// <para>With <see cref="Safety.Available"/>, the feed pauses while this member is offline, and a checkpoint from the other side of a
    /// partition is a gap.</para>
    /// </remarks>
    /// <param name="after">The checkpoint to resume from. The default value starts before the group's first command.</param>
    /// <param name="cancellationToken">Stops the feed.</param>
    /// <returns>The applied commands. During an outage, the feed waits instead of failing.</returns>
    /// <exception cref="InvalidOperationException">The group was joined without <see cref="GroupOptions.WatchCapacity"/>.</exception>
    /// <exception cref="GroupDivergedException">This node has diverged from the group, so its state is invalid.</exception>
    /// <exception cref="GroupTerminatedException">The group has stopped on this node, for example because its last handle was disposed.</exception>
    public IAsyncEnumerable<GroupChange<TCommand>> WatchAsync(GroupCheckpoint after = default, CancellationToken cancellationToken = default) =>
        EnumerateChangesAsync(
            GetChangeFeed(), after, static (item, command) => new GroupChange<TCommand>(item.Checkpoint, item.IsGap, command), cancellationToken);

    private protected ChangeFeed GetChangeFeed()
    {
        ThrowIfDisposed();
        return _driver.Context.ChangeFeed ?? throw new InvalidOperationException(
            $"The group retains no commands for {nameof(WatchAsync)}. Set GroupOptions.{nameof(GroupOptions.WatchCapacity)}, for example "
                + "to 100,000, in the first call that joins the group on this node.");
    }

    private protected async IAsyncEnumerable<TChange> EnumerateChangesAsync<TChange>(
        ChangeFeed feed, GroupCheckpoint after, Func<FeedItem, TCommand?, TChange> createChange,
        [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        while (true)
        {
            FeedItem item;
            try
            {
                item = await feed.ReadAsync(after, cancellationToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                throw WaitReasons.CreateCanceled(_driver.Status.Describe(), cancellationToken);
            }

            after = item.Checkpoint;
            yield return createChange(item, item.IsGap ? default : DecodeCommand(item));
        }
    }

    private TCommand DecodeCommand(FeedItem item) => _instance.Machine.TryDecode(item.Command, out _, out var command)
        ? command
        : throw new MosaikDecodeException($"applied command {item.Checkpoint.Position.Index} is not a valid {typeof(TCommand).GetDisplayName()}", 0);
}
