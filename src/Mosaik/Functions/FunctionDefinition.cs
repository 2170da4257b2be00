using System.Text;
using Mosaik.Discovery;
using Mosaik.Functions.Driver;
using Mosaik.Functions.Protocol;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Functions;

/// <summary>
/// Defines a function: a remote procedure call (RPC) to whichever node serves it. Handlers and callers share the definition, typically in a
/// <c>static readonly</c> field.
/// </summary>
/// <typeparam name="TRequest">The type of the request.</typeparam>
/// <typeparam name="TResponse">The type of the response.</typeparam>
public record FunctionDefinition<TRequest, TResponse>
{
    private readonly UniqueId _baseId;

    /// <summary>Defines a function.</summary>
    /// <param name="name">
    /// The function's name, or its id as 64 hexadecimal digits. Null derives the id from the wire names of the request and response types.
    /// </param>
    public FunctionDefinition(string? name = null)
    {
        if (name is not null)
            ArgumentException.ThrowIfNullOrWhiteSpace(name);
        Name = name ?? $"{typeof(TRequest).Name} to {typeof(TResponse).Name}";
        _baseId = name is null ? UniqueId.Hash(Encoding.UTF8.GetBytes(WireNames.Of<TRequest>() + WireNames.Of<TResponse>())) : UniqueId.From(name);
    }

    /// <summary>The function's name in logs, metrics and traces.</summary>
    public string Name { get; }

    /// <summary>The id that handlers announce. It is derived from the name and from the signatures of all ticket validators.</summary>
    public UniqueId Id => CallerTickets.Count + HandlerTickets.Count == 0
        ? _baseId
        : CallerTickets.Concat(HandlerTickets).Aggregate(_baseId, static (id, validator) => id.Derive(validator.Signature));

    /// <summary>
    /// Whether a call may run more than once, even concurrently. If the caller and the handlers all declare this, a call is retried when
    /// its handler is lost. The default is false: a call runs at most once.
    /// </summary>
    public bool Idempotent { get; init; }

    /// <summary>The access rules that a caller must satisfy, which handlers enforce. The default is empty.</summary>
    public IReadOnlyList<Func<PeerInfo, bool>> CallersMust { get; init; } = [];

    /// <summary>The access rules that a handler must satisfy, which callers enforce. The default is empty.</summary>
    public IReadOnlyList<Func<PeerInfo, bool>> HandlersMust { get; init; } = [];

    /// <summary>Ticket validators. A caller must have a valid ticket for each validator. The default is empty.</summary>
    public IReadOnlyList<ITicketValidator> CallerTickets { get; init; } = [];

    /// <summary>Ticket validators. A handler must have a valid ticket for each validator. The default is empty.</summary>
    public IReadOnlyList<ITicketValidator> HandlerTickets { get; init; } = [];

    /// <summary>
    /// The serialization format. Null (the default) makes a caller use <see cref="NetworkOptions.Format"/>, and lets a handler accept both
    /// postcard and JSON.
    /// </summary>
    public DatumFormat? Format { get; init; }

    /// <summary>The maximum size of an encoded request or response, in bytes. The default is 4 MiB, and the maximum is 64 MiB.</summary>
    public int MaxMessageBytes { get; init; } = 4 * 1024 * 1024;

    internal virtual ErrorCodec? CreateErrorCodec(DatumFormat format) => null;

    internal void Validate()
    {
        OptionCheck.RequireNoNulls(CallersMust);
        OptionCheck.RequireNoNulls(HandlersMust);
        OptionCheck.RequireNoNulls(CallerTickets);
        OptionCheck.RequireNoNulls(HandlerTickets);
        OptionCheck.RequireInRange(MaxMessageBytes, 1, FunctionWire.MaxMessageBytes);
    }
}

/// <summary>Defines a function whose handler can fail with a typed error, by throwing <see cref="FunctionException{TError}"/>.</summary>
/// <typeparam name="TRequest">The type of the request.</typeparam>
/// <typeparam name="TResponse">The type of the response.</typeparam>
/// <typeparam name="TError">The type of the error.</typeparam>
public sealed record FunctionDefinition<TRequest, TResponse, TError> : FunctionDefinition<TRequest, TResponse>
{
    /// <inheritdoc cref="FunctionDefinition{TRequest, TResponse}(string)"/>
    public FunctionDefinition(string? name = null)
        : base(name)
    {
    }

    internal override ErrorCodec CreateErrorCodec(DatumFormat format) => ErrorCodec.Create<TError>(format);
}

/// <summary>Defines a function without a result. Its response type is the empty <see cref="ValueTuple"/>, which is <c>()</c> in Rust.</summary>
/// <typeparam name="TRequest">The type of the request.</typeparam>
public sealed record FunctionDefinition<TRequest> : FunctionDefinition<TRequest, ValueTuple>
{
    /// <inheritdoc cref="FunctionDefinition{TRequest, TResponse}(string)"/>
    public FunctionDefinition(string? name = null)
        : base(name)
    {
    }
}
