namespace Mosaik.Primitives;

/// <summary>Lets the collections make the reads that follow a message current, on a node with read-your-writes.</summary>
internal interface IMessageScopes
{
    /// <summary>Returns the enumerator that the application receives.</summary>
    /// <param name="messages">The messages.</param>
    /// <param name="startsBatch">Returns whether the current message has arrived after the previous call that returned true.</param>
    /// <param name="cancellationToken">Cancels the enumeration.</param>
    IAsyncEnumerator<T> Wrap<T>(IAsyncEnumerator<T> messages, Func<bool> startsBatch, CancellationToken cancellationToken);
}
