using System.Collections.ObjectModel;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Jobs;

/// <summary>The options of one job.</summary>
public sealed record JobOptions
{
    private const int MaxHeaders = 64, MaxHeaderCharacters = 4096;

    /// <summary>
    /// The deduplication id, with up to 512 characters. A second job with this id is ignored while the first is in the queue, and for
    /// <see cref="WorkQueueOptions.DeduplicationWindow"/> afterwards. Null (the default) disables deduplication.
    /// </summary>
    public string? Id { get; init => field = ValidateText(value, nameof(Id)); }

    /// <summary>
    /// The ordering key. Jobs with the same key run one at a time in each consumer group, in the order in which they become due. If null (the
    /// default), the job may run concurrently with any other. A key that is empty, above 512 characters or not valid Unicode is replaced by its hash.
    /// </summary>
    public string? Key
    {
        get;
        init => field = value is null || JobText.IsValid(value, JobLimits.MaxTextLength) ? value : Convert.ToHexString(SHA256.HashData(MemoryMarshal.AsBytes(value.AsSpan())));
    }

    /// <summary>The time from enqueuing until the job is due, up to ten years. A negative delay means zero. The default is zero.</summary>
    public TimeSpan Delay { get; init => field = ValidateDelay(value, nameof(Delay)); }

    /// <summary>What happens if the queue already knows the <see cref="Id"/>. The default is <see cref="JobConflict.Ignore"/>.</summary>
    public JobConflict IfExists
    {
        get;
        init => field = Enum.IsDefined(value) ? value : throw new ArgumentOutOfRangeException(nameof(value), value, "IfExists must be a member of JobConflict.");
    }

    /// <summary>
    /// The type name to which consumer groups subscribe, with up to 512 characters. If null (the default), the name is the payload's
    /// discriminator in a <c>JsonDerivedType</c> attribute of the queue's type, or else the payload's class name without its namespace.
    /// </summary>
    public string? Type { get; init => field = ValidateText(value, nameof(Type)); }

    /// <summary>Values that accompany the payload, such as a tenant: up to 64 headers with 4,096 characters in total. The default is null.</summary>
    public IReadOnlyDictionary<string, string>? Headers { get; init => field = value is null or ValidHeaders ? value : CopyHeaders(value); }

    /// <summary>Validates a delay, and returns zero for a negative delay.</summary>
    internal static TimeSpan ValidateDelay(TimeSpan delay, string name) => delay.TotalMilliseconds <= JobLimits.MaxDelayMs
        ? TimeMath.Max(delay, TimeSpan.Zero)
        : throw new ArgumentOutOfRangeException(name, delay, "The delay must be at most 3,650 days.");

    internal static string? ValidateText(string? text, string name) => text is null || JobText.IsValid(text, JobLimits.MaxTextLength)
        ? text
        : throw new ArgumentException($"{name} must be null, or valid Unicode text with 1 to {JobLimits.MaxTextLength} characters.", name);

    private static ValidHeaders CopyHeaders(IReadOnlyDictionary<string, string> headers)
    {
        var areValid = headers.Count <= MaxHeaders && headers.All(IsValidHeader);
        if (areValid && headers.Sum(static header => header.Key.Length + header.Value.Length) <= MaxHeaderCharacters)
            return new(new(headers, StringComparer.Ordinal));
        throw new ArgumentException(
            $"A job can have {MaxHeaders} headers with {MaxHeaderCharacters} characters of valid Unicode in total. "
            + "Names must not be empty, and values must not be null.",
            nameof(headers));
    }

    private static bool IsValidHeader(KeyValuePair<string, string> header) =>
        header is { Key.Length: > 0, Value: not null } && JobText.IsValid($"{header.Key}={header.Value}", MaxHeaderCharacters + "=".Length);

    /// <summary>Headers that have been checked and cannot change, so that other options can share them.</summary>
    private sealed class ValidHeaders(Dictionary<string, string> headers) : ReadOnlyDictionary<string, string>(headers);
}
