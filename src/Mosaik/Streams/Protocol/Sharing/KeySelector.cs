using System.Text;
using Mosaik.Postcard;
using PolyType;
using PolyType.Abstractions;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>Computes the hash of a message's key from the key's postcard encoding, whatever the stream's format is. Thread-safe.</summary>
internal abstract class KeySelector<T>
{
    /// <summary>Returns null if the type has no such readable field or property. An empty name selects the message itself.</summary>
    public static KeySelector<T>? TryCreate(string member)
    {
        if (Encoding.UTF8.GetByteCount(member) > Criteria.MaxMemberBytes)
            return null;
        try
        {
            if (member.Length == 0)
                return new Typed<T>(static (ref T message) => message, PostcardSerializer.Default.GetConverter<T>());
            var shape = PostcardSerializer.ShapeOf<T>();
            var properties = ((shape as IUnionTypeShape)?.BaseType ?? (ITypeShape)shape) as IObjectTypeShape;
            return properties?.Properties.FirstOrDefault(p => p.HasGetter && p.Name == member)?.Accept(new Compiler()) as KeySelector<T>;
        }
        catch (NotSupportedException)
        {
            return null; // the message has no shape, or postcard cannot encode the key
        }
    }

    /// <summary>Explains a failure of <see cref="TryCreate"/>, in a phrase that follows "Key".</summary>
    public static string DescribeUnsupported(string member) =>
        $"must be a public field or property of {typeof(T).GetDisplayName()} that postcard can serialize, but is {(member.Length == 0 ? "the message" : member)}. "
        + "With Native AOT, the message type also needs [GenerateShape]";

    /// <summary>Returns the key's hash. Null, and a key that cannot be read or encoded, have the hash 0.</summary>
    public abstract ulong GetHash(T message);

    private sealed class Typed<TKey>(Getter<T, TKey> getter, PostcardConverter<TKey> converter) : KeySelector<T>
    {
        public override ulong GetHash(T message)
        {
            var writer = new PostcardWriter(stackalloc byte[128]);
            try
            {
                var key = getter(ref message);
                if (key is null)
                    return 0;
                converter.Write(ref writer, in key);
                return Rendezvous.HashKey(writer.Written);
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                return 0; // a getter is user code, and a member's key must not make the write fail; the message is still delivered
            }
            finally
            {
                writer.Dispose();
            }
        }
    }

    private sealed class Compiler : TypeShapeVisitor
    {
        public override object? VisitProperty<TDeclaringType, TPropertyType>(
            IPropertyShape<TDeclaringType, TPropertyType> propertyShape, object? state = null) =>
            propertyShape.GetGetter() is Getter<T, TPropertyType> getter
                ? new Typed<TPropertyType>(getter, PostcardSerializer.Default.GetConverter(propertyShape.PropertyType))
                : null;
    }
}
