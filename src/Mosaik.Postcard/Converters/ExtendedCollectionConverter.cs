using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.CompilerServices;
using PolyType;

namespace Mosaik.Postcard.Converters;

/// <summary>
/// Guards against data loss in custom collections that have extra properties, such as a paged list with a TotalCount. Only the elements of
/// a collection are serialized, so writing fails if such a property would not survive a round trip.
/// </summary>
internal sealed class ExtendedCollectionConverter<T>(PostcardConverter<T> inner, PropertyInfo[] properties) : PostcardConverter<T>
{
    public override int MinimumSize => inner.MinimumSize;

    internal override PostcardConverter Inner => inner;

    /// <summary>Wraps <paramref name="inner"/> if the application's collection type declares auto-properties.</summary>
    [UnconditionalSuppressMessage("Trimming", "IL2090", Justification = "Properties that the trimmer has removed are missed.")]
    public static PostcardConverter<T> WrapIfNeeded(PostcardConverter<T> inner)
    {
        var extraProperties = Array.FindAll(typeof(T).GetProperties(BindingFlags.Instance | BindingFlags.Public), IsExtraProperty);
        return extraProperties.Length > 0 ? new ExtendedCollectionConverter<T>(inner, extraProperties) : inner;
    }

    public override void Write(ref PostcardWriter writer, in T value)
    {
        var start = writer.Written.Length;
        inner.Write(ref writer, in value);
        var copy = inner.Decode(writer.Written[start..]);
        foreach (var property in properties)
        {
            if (!HasSurvived(property.GetValue(value), property.GetValue(copy)))
            {
                PostcardWriter.ThrowEncodeError(
                    $"The member '{property.Name}' of {typeof(T).GetDisplayName()} would be lost, because only the elements of a collection are serialized. "
                    + "Move it to a type that contains the collection, or exclude it with [PropertyShape(Ignore = true)].");
            }
        }
    }

    public override bool TryRead(ref PostcardReader reader, [MaybeNullWhen(false)] out T value) => inner.TryRead(ref reader, out value);

    private static bool IsExtraProperty(PropertyInfo property)
    {
        if (property.DeclaringType?.Namespace?.Split('.')[0] is "System" or "Microsoft")
            return false;
        var isAutoProperty = property.GetMethod is { } getter && getter.IsDefined(typeof(CompilerGeneratedAttribute), inherit: false);
        return isAutoProperty && property.GetIndexParameters().Length == 0
            && property.GetCustomAttribute<PropertyShapeAttribute>() is not { Ignore: true };
    }

    // Simple values must be equal. Other objects may lack value equality, so only their types are compared.
    private static bool HasSurvived(object? original, object? decoded) =>
        original is string or IFormattable or bool ? original.Equals(decoded) : original?.GetType() == decoded?.GetType();
}
