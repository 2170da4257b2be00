namespace Mosaik.Functions;

/// <summary>Handles the calls of a function. The host resolves the handler from a new dependency injection scope for each call.</summary>
/// <typeparam name="TRequest">The type of the request.</typeparam>
/// <typeparam name="TResponse">The type of the response.</typeparam>
public interface IFunctionHandler<in TRequest, TResponse>
{
    /// <summary>Runs a call and returns its response.</summary>
    /// <param name="request">The request.</param>
    /// <param name="context">The caller, the deadline and the cancellation token.</param>
    Task<TResponse> HandleAsync(TRequest request, CallContext context);
}

/// <summary>Handles the calls of a function without a result. The host resolves the handler from a new scope for each call.</summary>
/// <typeparam name="TRequest">The type of the request.</typeparam>
public interface IFunctionHandler<in TRequest> : IFunctionHandler<TRequest, ValueTuple>
{
    /// <summary>Runs a call.</summary>
    /// <param name="request">The request.</param>
    /// <param name="context">The caller, the deadline and the cancellation token.</param>
    new Task HandleAsync(TRequest request, CallContext context);

    /// <inheritdoc/>
    async Task<ValueTuple> IFunctionHandler<TRequest, ValueTuple>.HandleAsync(TRequest request, CallContext context)
    {
        await HandleAsync(request, context).ConfigureAwait(false);
        return default;
    }
}
