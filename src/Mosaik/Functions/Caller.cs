using System.Diagnostics;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Driver;
using Mosaik.Diagnostics;
using Mosaik.Functions.Driver;
using Mosaik.Functions.Protocol;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Primitives;

namespace Mosaik.Functions;

/// <summary>
/// Calls a function on whichever node serves it. A caller is thread-safe and needs no disposal, because the node owns the connections.
/// </summary>
/// <typeparam name="TRequest">The type of the request.</typeparam>
/// <typeparam name="TResponse">The type of the response.</typeparam>
public sealed class Caller<TRequest, TResponse>
{
    private readonly CallerDriver _driver;
    private readonly FunctionCodecs<TRequest, TResponse> _codecs;
    private readonly CallerOptions _options;

    internal Caller(CallerDriver driver, CallerOptions options)
    {
        _driver = driver;
        _codecs = (FunctionCodecs<TRequest, TResponse>)driver.Codecs;
        _options = options;
    }

    /// <summary>The conditions on the available handlers. A call waits for a handler by itself, so awaiting a condition is optional.</summary>
    public CallerWhen When => new(_driver.ObserveHandlers());

    /// <summary>Calls the function and returns its response. The call runs at most once, unless the function is idempotent.</summary>
    /// <param name="request">The request.</param>
    /// <param name="cancellationToken">A token that cancels the call and its handler. The outcome of a canceled call is unknown.</param>
    /// <exception cref="FunctionException">The call failed or timed out, or the handler returned a typed error.</exception>
    /// <exception cref="DatumEncodingException">The request cannot be encoded.</exception>
    /// <exception cref="DatumTooLargeException">The request exceeds <c>MaxMessageBytes</c>.</exception>
    public ValueTask<TResponse> CallAsync(TRequest request, CancellationToken cancellationToken = default)
    {
        FunctionReadScopes.OnCalling(_driver);
        return SendAsync(request, cancellationToken);
    }

    [AsyncMethodBuilder(typeof(PoolingAsyncValueTaskMethodBuilder<>))]
    private async ValueTask<TResponse> SendAsync(TRequest request, CancellationToken cancellationToken)
    {
        var span = _driver.Metrics.StartSpan(ActivityKind.Client);
        var mayHaveRun = true;
        try
        {
            var body = _codecs.Request.Encode(request, _codecs.Signature.MaxMessageBytes, _driver.SendsBinary);
            var reply = await _driver.CallAsync(body, _options, cancellationToken).ConfigureAwait(false);
            var response = Decode(reply);
            Tracing.StopSpan(span);
            return response;
        }
        catch (Exception error)
        {
            mayHaveRun = error is not FunctionException { Outcome: CallOutcome.NotStarted };
            Tracing.StopSpan(span, error);
            throw;
        }
        finally
        {
            // The handler may have written on another replica, even if the call has failed.
            if (mayHaveRun && !_codecs.Signature.IsIdempotent)
                CallerWrites.OnWritten();
            if (mayHaveRun && ReadScope.Current is { } scope)
                await scope.RestartAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private TResponse Decode(CallReply reply)
    {
        if (reply.Detail == ReplyDetail.Null)
        {
            return default(TResponse) is null
                ? default! // the handler has returned null
                : throw new FunctionException($"The call of '{_driver.Name}' has returned null, but the caller's type is not nullable.", CallOutcome.Failed);
        }

        var codecs = reply.IsFromRust && _codecs.Find(DatumFormat.Postcard.Name) is { } postcard ? postcard : _codecs;
        var problem = "The reply is a typed error, and the caller's definition lacks that error type.";
        if (reply.Status == ReplyStatus.Response && codecs.Response.TryDecode(reply.Body, out var response, out problem, allowsBinary: !reply.IsFromRust))
            return response;
        throw (reply.Status == ReplyStatus.Error ? codecs.Error?.Decode(reply.Body) : null)
            ?? new FunctionException($"The call of '{_driver.Name}' has run, but its reply cannot be decoded. {problem}", CallOutcome.Failed);
    }
}
