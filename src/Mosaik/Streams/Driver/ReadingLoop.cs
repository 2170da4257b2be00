namespace Mosaik.Streams.Driver;

/// <summary>A consumer's messages as a sequence that gives the enumerating code a <see cref="ReadingScope"/> for each message, which an iterator cannot do.</summary>
/// <param name="open">Returns the consumer when the first message is requested.</param>
/// <param name="read">Reads the consumer's messages.</param>
internal sealed class ReadingLoop<T>(Func<Consumer<T>> open, Func<Consumer<T>, IAsyncEnumerable<T>> read) : IAsyncEnumerable<T>
{
    public IAsyncEnumerator<T> GetAsyncEnumerator(CancellationToken cancellationToken = default) => new Enumerator(open, read, cancellationToken);

    private sealed class Enumerator(Func<Consumer<T>> open, Func<Consumer<T>, IAsyncEnumerable<T>> read, CancellationToken cancellationToken) : IAsyncEnumerator<T>
    {
        private ConsumerDriver<T>? _driver;
        private IAsyncEnumerator<T>? _messages;

        public T Current => _messages is null ? default! : _messages.Current; // undefined before the first message

        public ValueTask<bool> MoveNextAsync()
        {
            if (_messages is null)
            {
                var consumer = open();
                (_driver, _messages) = (consumer.Driver, read(consumer).GetAsyncEnumerator(cancellationToken));
            }

            _driver?.MarkCaller(isLoop: true);
            return _messages.MoveNextAsync();
        }

        public ValueTask DisposeAsync()
        {
            _driver?.EndScope();
            return _messages?.DisposeAsync() ?? default;
        }
    }
}
