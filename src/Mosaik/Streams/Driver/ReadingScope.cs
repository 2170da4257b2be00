namespace Mosaik.Streams.Driver;

/// <summary>
/// Marks the application's code that reads a stream, so that a write which must wait can find the readers that it blocks. The mark flows like
/// any <see cref="AsyncLocal{T}"/>, so only a method that is not <c>async</c> can set it for its caller.
/// </summary>
internal sealed class ReadingScope
{
    private const int MaxDepth = 4; // of nested loops

    private static readonly AsyncLocal<ReadingScope?> Ambient = new();

    private readonly ReadingScope[] _outerScopes;
    private WaitingReader? _reader;
    private int _generation;

    private ReadingScope(ReadingScope[] outerScopes) => _outerScopes = outerScopes;

    private bool IsActive => _reader is { } reader && reader.Generation == _generation;

    /// <summary>Marks the calling code. The scope has no effect until <see cref="TakeOver"/> is called.</summary>
    public static ReadingScope Begin()
    {
        ReadingScope[] outerScopes = Ambient.Value is { } outer ? [outer, .. outer._outerScopes] : [];
        return Ambient.Value = new ReadingScope([.. outerScopes.Where(static scope => scope.IsActive).Take(MaxDepth - 1).Select(static scope => scope.Detach())]);
    }

    /// <summary>Returns a sequence that marks the code which enumerates it.</summary>
    public static IAsyncEnumerable<T> Enumerate<T>(Func<ReadingScope, IAsyncEnumerable<T>> read) => new MarkingSequence<T>(read);

    /// <summary>Marks the calling code, unless it already has the reader's mark.</summary>
    public static void Join(WaitingReader reader)
    {
        if (Ambient.Value is { } current)
        {
            foreach (var outer in current._outerScopes)
                if (outer._reader == reader && outer.IsActive)
                    return;
            if (current._reader == reader && current.IsActive)
                return;
        }

        var scope = Ambient.Value is null ? Ambient.Value = new ReadingScope([]) : Begin();
        (scope._generation, scope._reader) = (reader.Generation, reader);
    }

    /// <summary>Returns the readers of one node that wait for the calling code.</summary>
    public static WaitingReader[] FindReaders(StreamContext context) => Ambient.Value is { } current
        ? [.. current._outerScopes.Prepend(current).Where(scope => scope.IsActive && scope._reader?.Context == context).Select(static scope => scope._reader!)]
        : [];

    /// <summary>Makes this scope the reader's only one. Code that has read earlier, such as the code that has started this loop, loses its mark.</summary>
    public void TakeOver(WaitingReader reader) => (_generation, _reader) = (reader.EndScopes(), reader);

    // Without its own outer scopes, which would keep an endless chain alive.
    private ReadingScope Detach() => new([]) { _reader = _reader, _generation = _generation };

    private sealed class MarkingSequence<T>(Func<ReadingScope, IAsyncEnumerable<T>> read) : IAsyncEnumerable<T>
    {
        public IAsyncEnumerator<T> GetAsyncEnumerator(CancellationToken cancellationToken = default) => read(Begin()).GetAsyncEnumerator(cancellationToken);
    }
}
