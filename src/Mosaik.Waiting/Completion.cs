namespace Mosaik.Waiting;

/// <summary>Represents a one-time event without a result. Any number of callers can await it.</summary>
/// <remarks>See <see cref="Completion{T}"/>.</remarks>
internal sealed class Completion
{
    private readonly Completion<bool> _inner;

    /// <summary>Creates a pending completion.</summary>
    /// <param name="scheduler">Where continuations run; <see cref="TaskScheduler.Default"/> if null.</param>
    public Completion(TaskScheduler? scheduler = null) => _inner = new Completion<bool>(scheduler);

    /// <summary>Whether the completion has succeeded, failed or been canceled.</summary>
    public bool IsCompleted => _inner.IsCompleted;

    /// <summary>Whether the completion has succeeded.</summary>
    public bool IsCompletedSuccessfully => _inner.IsCompletedSuccessfully;

    /// <summary>
    /// The exception that the completion failed with, or null if it has not failed. Cancellation produces an
    /// <see cref="OperationCanceledException"/>.
    /// </summary>
    public Exception? Error => _inner.Error;

    /// <inheritdoc cref="Completion{T}.SharedTask"/>
    public Task SharedTask => _inner.SharedTask;

    /// <summary>Tries to mark the completion as successful.</summary>
    /// <returns>False if it was already completed.</returns>
    public bool TrySetResult() => _inner.TrySetResult(true);

    /// <summary>Tries to fail the completion with an exception.</summary>
    /// <param name="error">The exception that every wait throws.</param>
    /// <returns>False if it was already completed.</returns>
    public bool TrySetException(Exception error) => _inner.TrySetException(error);

    /// <summary>Waits until the completion succeeds, fails or is canceled.</summary>
    /// <param name="cancellationToken">Cancels only this wait.</param>
    /// <returns>A task with the same outcome as the completion.</returns>
    public ValueTask WaitAsync(CancellationToken cancellationToken = default) =>
        _inner.WaitUntypedAsync(cancellationToken);
}
