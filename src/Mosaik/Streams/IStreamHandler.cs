namespace Mosaik.Streams;

/// <summary>
/// Handles the messages of a shared subscription. The .NET host uses one instance for all messages, so the handler can keep state in its fields.
/// </summary>
/// <typeparam name="T">The message type.</typeparam>
public interface IStreamHandler<T>
{
    /// <summary>
    /// Handles a message. The message is finished if the method returns, and retried if the method throws. After a failure of a member, a
    /// message can be delivered more than once.
    /// </summary>
    /// <param name="message">The message.</param>
    /// <param name="cancellationToken">
    /// Canceled when the drain timeout of a stopping member expires. The message then goes to another member, even if the method returns.
    /// Also canceled after <see cref="SharedSubscriptionOptions{T}.Timeout"/>, which fails the attempt.
    /// </param>
    /// <returns>A task that represents the work.</returns>
    Task HandleAsync(StreamMessage<T> message, CancellationToken cancellationToken);
}
