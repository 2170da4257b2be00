using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Mosaik.Codecs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Codecs.Decoding;

/// <summary>
/// Gives each reader its own value without decoding it again. The second read of an item decodes a <i>prototype</i>, which stays in the
/// <see cref="DecodedValueCache"/>. Readers receive only copies of it. This class is thread-safe.
/// </summary>
/// <remarks>
/// A copy equals a decoded value for two reasons. The <see cref="RoundTripProof"/> shows that every field is a verbatim JSON member, and the
/// prototype's JSON must contain every member. The serializer has therefore created all of its objects, and no initializer has left a value.
/// </remarks>
internal sealed class ValueCopier<T>(ValueCodec<T> codec, JsonTypeInfo<T> contract, CopyPlan plan, DecodedValueCache cache)
{
    // The first decoding also allocates the serializer's one-time setup.
    private const long SizeCapPerEncodedByte = 1024;

    // After a release has added a member, all older values fail, and each exception costs as much as many decodings.
    private const int ReadsAfterFailure = 256;

    private readonly Lazy<JsonTypeInfo<T>> _completeContract = new(() =>
        new JsonSerializerOptions(contract.Options) { TypeInfoResolver = contract.Options.TypeInfoResolver?.WithAddedModifier(RequireMembers) }.GetTypeInfo<T>());

    private int _readsUntilAttempt; // a race only moves the next attempt

    /// <summary>Returns a copier for a type that has a <see cref="RoundTripProof"/>, or null if each read must decode. A scalar is not worth a prototype.</summary>
    public static ValueCopier<T>? Create(ValueCodec<T> codec, JsonTypeInfo<T> contract, DecodedValueCache cache) =>
        codec.JsonContract is { Kind: not JsonTypeInfoKind.None } type && CopyPlan.Create(type) is { } plan ? new(codec, contract, plan, cache) : null;

    /// <summary>Copies the item's prototype. Without one, the caller must call <see cref="TryDecode"/>.</summary>
    public bool TryCopy(DecodedSlots item, [MaybeNullWhen(false)] out T value)
    {
        var original = ((item.FindHot(isKey: false) ?? cache.Promote(item, isKey: false)) as Prototype)?.Value;
        value = original is null ? default : (T)plan.Copy(original);
        return original is not null;
    }

    public bool TryDecode(DecodedSlots item, ReadOnlySpan<byte> json, [MaybeNullWhen(false)] out T value)
    {
        var prototype = item.FindHot(isKey: false) as Prototype;
        if (prototype is { HasFailed: false } && (_readsUntilAttempt <= 0 || --_readsUntilAttempt <= 0))
        {
            try
            {
                var original = (object?)JsonSerializer.Deserialize(json, _completeContract.Value) ?? throw new JsonException();
                value = (T)plan.Copy(original);
                prototype.Value = original;
                return true;
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                prototype.HasFailed = true; // usually an older version wrote the value; the ordinary decoding below reports any real error
                _readsUntilAttempt = ReadsAfterFailure;
            }
        }

        var allocatedBefore = GC.GetAllocatedBytesForCurrentThread();
        if (!codec.TryDecode(json, out value))
            return false;
        if (prototype is null)
            cache.Add(item, isKey: false, new Prototype(), Math.Min(GC.GetAllocatedBytesForCurrentThread() - allocatedBefore, SizeCapPerEncodedByte * json.Length));
        return true;
    }

    // The default of a constructor parameter is a constant, so only the other members must be present.
    private static void RequireMembers(JsonTypeInfo type)
    {
        foreach (var property in type.Properties.Where(static property => property is { Set: not null, AssociatedParameter: null or { IsMemberInitializer: true } }))
            property.IsRequired = true;
    }

    private sealed class Prototype
    {
        public object? Value { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

        public bool HasFailed { get; set; }
    }
}
