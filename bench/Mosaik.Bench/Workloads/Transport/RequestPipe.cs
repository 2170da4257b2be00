namespace Mosaik.Bench.Workloads.Transport;

/// <summary>
/// Pipelines fixed-length requests and responses over any byte stream (benchmark Q4). Requests that arrive together are answered in one
/// write, as an RPC library would do, so no transport pays for a write per request.
/// </summary>
internal sealed class RequestPipe(Func<Memory<byte>, ValueTask<int>> read, Func<ReadOnlyMemory<byte>, ValueTask> write)
{
    public const int Length = 64;

    private const int BufferLength = 64 * 1024;

    /// <summary>Echoes requests until the client closes the stream.</summary>
    public async Task RespondAsync()
    {
        var buffer = new byte[BufferLength];
        while (await read(buffer) is > 0 and var length)
            await write(buffer.AsMemory(0, length));
    }

    /// <summary>Keeps <paramref name="count"/> requests in flight, sending a new one for each response.</summary>
    /// <param name="count">The number of requests, which must fit in the buffer.</param>
    /// <param name="onResponses">Called with the number of responses that each read completes.</param>
    public async Task RequestAsync(int count, Action<int> onResponses)
    {
        var responses = new byte[BufferLength];
        var requests = new byte[count * Length];
        var partial = 0;
        await write(requests);
        while (await read(responses) is > 0 and var length)
        {
            (var answered, partial) = Math.DivRem(partial + length, Length);
            if (answered == 0)
                continue;
            onResponses(answered);
            await write(requests.AsMemory(0, answered * Length));
        }
    }
}
