using System.Globalization;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>A member's key and filter, compiled by the producer. The members that share messages at one time must have the same rule.</summary>
internal abstract class SharingRule(SharingRequest request)
{
    public SharingRequest Request { get; } = request;

    public bool HasKey { get; } = request.Key is not null;

    public bool IsSameAs(SharingRule other) => Request.Key == other.Request.Key && Request.Criteria.Equals(other.Request.Criteria);

    /// <summary>Applies the rule to a message that was accepted under another rule. Returns false if the rule does not select it.</summary>
    public abstract bool TrySelectEncoded(ReadOnlySpan<byte> payload, out ulong key);

    /// <summary>Returns a message's key as quoted text for the status, or null if it cannot be read or must not be shown.</summary>
    public abstract string? DescribeKey(ReadOnlySpan<byte> payload);
}

/// <inheritdoc/>
internal sealed class SharingRule<T>(SharingRequest request, KeySelector<T>? selector, CriteriaMatcher<T>? matcher, IDatumCodec<T> codec) : SharingRule(request)
{
    public Exception? KeyError => selector?.Error;

    /// <summary>Whether the producer has access rules. Every node can read the status, but only some may then read the messages.</summary>
    public bool HidesKeys { get; init; }

    public override string? DescribeKey(ReadOnlySpan<byte> payload)
    {
        try
        {
            return !HidesKeys && codec.TryDecode(payload, out var message) && selector?.GetValue(message) is { } key
                ? $"'{SettingText.EscapeAndTruncate(string.Create(CultureInfo.InvariantCulture, $"{key}"), minLengthBeforeTruncation: 64)}'"
                : null;
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return null; // the codec and the key are user code; the caller shows the key's hash instead
        }
    }

    public bool TrySelect(T message, out ulong key)
    {
        var isSelected = matcher is null || matcher.Matches(message);
        key = isSelected && selector is not null ? selector.GetHash(message) : 0;
        return isSelected;
    }

    public override bool TrySelectEncoded(ReadOnlySpan<byte> payload, out ulong key)
    {
        key = 0;
        try
        {
            return codec.TryDecode(payload, out var message) && TrySelect(message, out key);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return false; // the codec is user code; the caller reports the message as abandoned
        }
    }
}
