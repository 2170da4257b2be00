using Mosaik.Primitives;

namespace Mosaik.Functions;

/// <summary>A call of a function has failed or timed out. <see cref="Outcome"/> states whether a handler has run the call.</summary>
public class FunctionException : MosaikException
{
    internal FunctionException(string message, CallOutcome outcome, bool isTransient = false, bool isIdempotent = false)
        : base(message)
    {
        Outcome = outcome;
        IsTransient = isTransient;
        IsSafeToRepeat = isTransient && (outcome == CallOutcome.NotStarted || isIdempotent);
    }

    /// <summary>Whether a handler has run the call.</summary>
    public CallOutcome Outcome { get; }

    /// <inheritdoc/>
    public override bool IsTransient { get; }

    /// <summary>Whether the failure is temporary, and the call either has not started, or is idempotent and has an unknown outcome.</summary>
    public override bool IsSafeToRepeat { get; }

    internal virtual object? UntypedError => null;
}

/// <summary>The typed error of a function. A handler throws this exception, and the caller catches it.</summary>
/// <typeparam name="TError">The error type of the <see cref="FunctionDefinition{TRequest, TResponse, TError}"/>.</typeparam>
/// <param name="error">The error to send to the caller.</param>
public sealed class FunctionException<TError>(TError error) : FunctionException($"The function returned an error: {error}", CallOutcome.Failed)
{
    /// <summary>The error that the handler has returned.</summary>
    public TError Error { get; } = error;

    internal override object? UntypedError => Error;
}
