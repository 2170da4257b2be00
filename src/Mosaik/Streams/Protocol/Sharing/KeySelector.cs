using System.Reflection;
using System.Runtime.InteropServices;
using System.Text;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>Computes the hash of a message's key from the key's postcard encoding, whatever the stream's format is. A producer calls it under its lock.</summary>
internal abstract class KeySelector<T>
{
    /// <summary>Precedes the name of a key that is hashed with <see cref="KeyNormalizer"/>.</summary>
    public const string NormalizedPrefix = "=";

    /// <summary>Returns null if the type has no such readable field or property. An empty name selects the message itself.</summary>
    public static KeySelector<T>? TryCreate(string member)
    {
        var isNormalized = member.StartsWith(NormalizedPrefix, StringComparison.Ordinal);
        member = isNormalized ? member[NormalizedPrefix.Length..] : member;
        if (Encoding.UTF8.GetByteCount(member) > Criteria.MaxMemberBytes)
            return null;
        try
        {
            if (member.Length == 0)
                return new Typed<T>(static (ref T message) => message, static serializer => serializer.GetConverter<T>(), isNormalized);
            var properties = ListProperties();
            var property = properties.Find(p => p.WireName == member).Shape ?? properties.Find(p => p.Shape.Name == member).Shape;
            return property?.Accept(new Compiler(isNormalized)) as KeySelector<T>;
        }
        catch (NotSupportedException)
        {
            return null; // the message has no shape, or postcard cannot encode the key
        }
    }

    /// <summary>Returns the name under which producers of all releases know a property for which <see cref="TryCreate"/> has succeeded.</summary>
    public static string GetWireName(string member) => member.Length == 0 ? "" : ListProperties().Find(p => p.Shape.Name == member).WireName ?? member;

    /// <summary>Explains a failure of <see cref="TryCreate"/>, in a phrase that follows "Key".</summary>
    public static string DescribeUnsupported(string member) =>
        $"must be a public field or property of {typeof(T).GetDisplayName()} that postcard can serialize, but is {(member.Length == 0 ? "the message" : member)}. "
        + "With Native AOT, the message type also needs [GenerateShape]";

    /// <summary>The latest exception from reading or encoding a key.</summary>
    public Exception? Error { get; private set; }

    /// <summary>The key's type, or null if it has a custom encoding.</summary>
    public abstract Layout? Layout { get; }

    /// <summary>Whether equal keys can have different encodings, so that normalizing changes their hashes.</summary>
    public abstract bool HasVariants { get; }

    /// <summary>
    /// Returns the key's hash. Each null key gets a new hash, so its message waits for no other one. A key that cannot be read or encoded has the hash 0.
    /// </summary>
    public abstract ulong GetHash(T message);

    public abstract object? GetValue(T message);

    private static List<(IPropertyShape Shape, string WireName)> ListProperties()
    {
        var shape = PostcardSerializer.ShapeOf<T>();
        if (((shape as IUnionTypeShape)?.BaseType ?? (ITypeShape)shape) is not IObjectTypeShape type)
            return [];
        return [.. type.Properties.Where(static p => p.HasGetter).Select(p => (p, FindFormerName(p.AttributeProvider)
            ?? FindFormerName(type.Constructor?.Parameters.FirstOrDefault(parameter => parameter.Name == p.Name)?.AttributeProvider) ?? p.Name))];

        static string? FindFormerName(ICustomAttributeProvider? attributes) =>
            attributes?.GetCustomAttributes(typeof(FormerNameAttribute), inherit: true) is [FormerNameAttribute former, ..] ? former.Name : null;
    }

    private sealed class Typed<TKey>(Getter<T, TKey> getter, Func<PostcardSerializer, PostcardConverter<TKey>> getConverter, bool isNormalized) : KeySelector<T>
    {
        private readonly PostcardConverter<TKey> _converter = getConverter(isNormalized ? KeyNormalizer.Serializer : PostcardSerializer.Default);

        // A release may make the key nullable, and its producers must still choose the same members.
        private readonly int _optionTagBytes = Nullable.GetUnderlyingType(typeof(TKey)) is null ? 0 : 1;
        private long _nullCount;
        private bool? _hasVariants;

        public override Layout? Layout => field ??= KeyLayouts.Create(getConverter(PostcardSerializer.Default));

        public override bool HasVariants => _hasVariants ??= Layout is { } layout && !layout.Equals(KeyLayouts.Create(getConverter(KeyNormalizer.Serializer)));

        public override object? GetValue(T message) => getter(ref message);

        public override ulong GetHash(T message)
        {
            var writer = new PostcardWriter(stackalloc byte[128]);
            try
            {
                var key = getter(ref message);
                if (key is null)
                    return Rendezvous.HashKey(MemoryMarshal.AsBytes<long>([++_nullCount]));
                _converter.Write(ref writer, in key);
                return Rendezvous.HashKey(writer.Written[_optionTagBytes..]);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                Error = error; // a member's key must not make the write fail, so the message is still delivered
                return 0;
            }
            finally
            {
                writer.Dispose();
            }
        }
    }

    private sealed class Compiler(bool isNormalized) : TypeShapeVisitor
    {
        public override object? VisitProperty<TDeclaringType, TPropertyType>(
            IPropertyShape<TDeclaringType, TPropertyType> propertyShape, object? state = null) =>
            propertyShape.GetGetter() is Getter<T, TPropertyType> getter
                ? new Typed<TPropertyType>(getter, serializer => serializer.GetConverter(propertyShape.PropertyType), isNormalized)
                : null;
    }
}
