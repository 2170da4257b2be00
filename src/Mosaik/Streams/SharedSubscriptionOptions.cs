using System.Linq.Expressions;
using Mosaik.Networking;
using Mosaik.Streams.Protocol;
using Mosaik.Streams.Protocol.Sharing;

namespace Mosaik.Streams;

/// <summary>The options of one member of a shared subscription.</summary>
/// <typeparam name="T">The message type.</typeparam>
public sealed record SharedSubscriptionOptions<T>
{
    /// <summary>
    /// The name of the shared subscription, with 1 to 128 bytes. Members with the same name share the stream's messages, and each name gets its
    /// own copy of them.
    /// </summary>
    public required string Name { get; init; }

    /// <summary>
    /// The property whose value keeps messages on one member and in order, as in <c>r => r.DeviceId</c>. Null (the default) sends each message
    /// to the member with the most room, in no particular order.
    /// </summary>
    public Expression<Func<T, object?>>? Key { get; init; }

    /// <summary>
    /// The maximum number of messages that this member handles concurrently, up to 1,024. Two messages with the same key never run
    /// concurrently. The default is 1.
    /// </summary>
    public int Concurrency { get; init; } = 1;

    /// <summary>
    /// The maximum number of attempts on one member for a message whose handler throws. The message is then given up, and reported to the member's
    /// <see cref="ConsumerOptions{T}.OnLoss"/> and to the producer's <see cref="ProducerOptions{T}.UndeliveredSink"/>. Zero (the default) gives a
    /// message up only if it keeps failing while the member succeeds with others, so an outage of any length loses nothing.
    /// </summary>
    public int MaxAttempts { get; init; }

    /// <summary>
    /// The delay before the first retry, during which only the later messages of the key wait. The delay doubles with each attempt, up to 30 s.
    /// The default is 200 ms.
    /// </summary>
    public TimeSpan RetryDelay { get; init; } = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// The time limit of an attempt, up to 30 days. The handler is then canceled, and the attempt fails as soon as the handler has returned.
    /// Null (the default) means no limit.
    /// </summary>
    public TimeSpan? Timeout { get; init; }

    /// <summary>
    /// How long running handlers may continue when the member stops, before they are canceled. Null (the default) means half of the .NET
    /// host's shutdown timeout, or 2 s without a host.
    /// </summary>
    public TimeSpan? DrainTimeout { get; init; }

    /// <summary>
    /// The stream's id, filter, access rules and format, for example from <see cref="StreamDefinition{T}.ToConsumerOptions"/>.
    /// <see cref="ConsumerOptions{T}.QueueSize"/> limits the unfinished messages that each producer sends to this member. A member always receives
    /// from its own node. The default is the default of a consumer.
    /// </summary>
    public ConsumerOptions<T> Consumer { get; init; } = new();

    /// <summary>Validates the options.</summary>
    /// <exception cref="MosaikConfigurationException">An option is invalid. The message names it.</exception>
    public void Validate()
    {
        OptionCheck.Require(
            SharingRequest.IsValidName(Name), nameof(Name), $"must have 1 to {SharingRequest.MaxNameBytes} bytes, and no control characters or only spaces");
        OptionCheck.RequireInRange(Concurrency, 1, SharingWire.MaxSlotsPerFrame);
        OptionCheck.RequireAtLeast(MaxAttempts, 0);
        OptionCheck.Require(Timeout?.TotalDays is null or (> 0 and <= 30), nameof(Timeout), "must be null, or positive and at most 30 days");
        OptionCheck.Require(RetryDelay >= TimeSpan.Zero && RetryDelay <= MemberCore<T>.MaxRetryDelay, nameof(RetryDelay), "must be between zero and 30 s");
        OptionCheck.Require(DrainTimeout?.TotalDays is null or (>= 0 and <= 1), nameof(DrainTimeout), "must be null, or between zero and one day");
        OptionCheck.RequireNotNull(Consumer);
        Consumer.Validate();
        OptionCheck.Require(
            Consumer.MaxProducers is null, nameof(Consumer.MaxProducers), "must be null in a shared subscription, because a key's member must reach every producer");
        OptionCheck.Require(
            Consumer.QueueFullMode == QueueFullMode.Wait, nameof(Consumer.QueueFullMode),
            "must be Wait in a shared subscription. To drop the messages of a slow member, set Lagging to Skip on the producer");
        if (!Consumer.Criteria.MatchesAll && CriteriaMatcher<T>.TryCompile(Consumer.Criteria, out _, out var problem) != CriteriaOutcome.Compiled)
            throw new MosaikConfigurationException(nameof(Consumer.Criteria), problem);
        if (GetKeyName() is { } key && KeySelector<T>.TryCreate(key) is null)
            throw new MosaikConfigurationException(nameof(Key), KeySelector<T>.DescribeUnsupported(key));
    }

    /// <summary>Returns the name of the key's property, an empty string for the message itself, or null without a key.</summary>
    internal string? GetKeyName() => (Key?.Body is UnaryExpression { NodeType: ExpressionType.Convert, Method: null } boxing ? boxing.Operand : Key?.Body) switch
    {
        null => null,
        ParameterExpression => "",
        MemberExpression { Expression: ParameterExpression } access => access.Member.Name,
        var other => throw new MosaikConfigurationException(
            nameof(Key), $"must select one field or property of the message, as in r => r.DeviceId, but is '{other}'. Producers compute the key, so "
            + "add a property for a combined or derived key"),
    };
}
