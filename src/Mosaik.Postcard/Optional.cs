using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Postcard;

/// <summary>
/// Represents an optional value where <c>T?</c> is not enough: in nested options, or for optional reference-type
/// elements of a collection. It is encoded as a postcard option.
/// </summary>
/// <typeparam name="T">The type of the value.</typeparam>
public readonly record struct Optional<T>
{
    /// <summary>Creates an optional that has a value.</summary>
    /// <param name="value">The value.</param>
    public Optional(T value)
    {
        Value = value;
        HasValue = true;
    }

    /// <summary>Whether there is a value.</summary>
    [MemberNotNullWhen(true, nameof(Value))]
    public bool HasValue { get; }

    /// <summary>The value, or the default of its type if there is no value.</summary>
    public T? Value { get; }

    /// <summary>Converts a value to an optional. A null reference becomes an empty optional.</summary>
    /// <param name="value">
    /// The value. If <typeparamref name="T"/> is a nullable value type, null is stored as a value; use <c>default</c>
    /// for an empty optional.
    /// </param>
    public static implicit operator Optional<T>(T? value) => value is null && !typeof(T).IsValueType ? default : new(value!);

    /// <inheritdoc/>
    public override string ToString() => HasValue ? $"Some({Value})" : "None";
}
