namespace Mosaik.Groups;

/// <content>Giving the lead away.</content>
public partial class Group<TCommand, TQuery, TResult>
{
    /// <summary>
    /// Gives the lead to another member, as a leader that leaves does, but stays in the group: for a node that is about to end, or
    /// cannot do the leader's work any more. It takes milliseconds where somebody takes over, and a second at most.
    /// </summary>
    /// <remarks>
    /// Calls made meanwhile wait, and are sent to the successor. The node may be elected again later;
    /// <see cref="IStateMachine{TCommand, TQuery, TResult}.Preference"/> says that it does not want to.
    /// </remarks>
    /// <param name="cancellationToken">Ends the wait, but not the change.</param>
    /// <returns>False when this node still leads: it is alone, or nobody has taken over.</returns>
    /// <exception cref="ObjectDisposedException">The handle is disposed.</exception>
    public async ValueTask<bool> StepDownAsync(CancellationToken cancellationToken = default)
    {
        ObjectDisposedException.ThrowIf(Volatile.Read(ref _disposed) != 0, this);
        cancellationToken.ThrowIfCancellationRequested();
        return await _driver.StepDownAsync().WaitAsync(cancellationToken).ConfigureAwait(false);
    }
}
