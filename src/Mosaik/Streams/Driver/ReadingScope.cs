namespace Mosaik.Streams.Driver;

/// <summary>
/// Marks the application's code that handles one message, so that a write which must wait can find the readers that it blocks. The mark flows like
/// any <see cref="AsyncLocal{T}"/>, so only a method that is not <c>async</c> can set it for its caller.
/// </summary>
/// <remarks>A scope ends with its reader's next read or its handler's return. Code that outlives the scope evidently does not block the reader.</remarks>
internal sealed class ReadingScope(WaitingReader reader, bool mayFail)
{
    private const int MaxDepth = 4; // of nested loops

    private static readonly AsyncLocal<ReadingScope[]?> Ambient = new();

    private volatile bool _hasEnded;

    public WaitingReader Reader => reader;

    public bool IsActive => !_hasEnded;

    /// <summary>Whether the scope's write fails if it is on a cycle whose reserve is exhausted.</summary>
    public bool MayFail => mayFail && IsActive;

    /// <summary>Returns the active scopes of the calling code on one node.</summary>
    public static ReadingScope[] Find(StreamContext context) => Array.FindAll(Ambient.Value ?? [], scope => scope.IsActive && scope.Reader.Context == context);

    /// <summary>Marks the calling code, and returns this scope.</summary>
    public ReadingScope Enter()
    {
        var outerScopes = Ambient.Value;
        Ambient.Value = outerScopes is null or [{ IsActive: false }] ? [this] : [this, .. outerScopes.Where(static scope => scope.IsActive).Take(MaxDepth - 1)];
        return this;
    }

    public void End() => _hasEnded = true;
}
