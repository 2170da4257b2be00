using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Runtime.CompilerServices;
using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <summary>Validates options before anything starts. Each error names the invalid property.</summary>
internal static class OptionCheck
{
    public static void Require([DoesNotReturnIf(false)] bool condition, string property, string problem)
    {
        if (!condition)
            throw new MosaikConfigurationException(property, problem);
    }

    public static void RequireNotNull([NotNull] object? value, [CallerArgumentExpression(nameof(value))] string property = "") =>
        Require(value is not null, property, "must not be null");

    public static void RequireNoNulls<T>(
        [NotNull] IReadOnlyList<T>? values, [CallerArgumentExpression(nameof(values))] string property = "")
        where T : class
    {
        RequireNotNull(values, property);
        Require(!values.Contains(null!), property, "must not contain null"); // the caller may have ignored the non-nullable annotation
    }

    public static void RequireDefined<T>(T value, [CallerArgumentExpression(nameof(value))] string property = "")
        where T : struct, Enum =>
        Require(Enum.IsDefined(value), property, $"must be a defined enum value, but is {value:D}");

    /// <summary>Checks a lower bound. Null means unset, and is valid.</summary>
    public static void RequireAtLeast(long? value, long min, [CallerArgumentExpression(nameof(value))] string property = "") =>
        Require(value is null || value >= min, property, string.Create(CultureInfo.InvariantCulture, $"must be at least {min}"));

    public static void RequireInRange(long value, long min, long max, [CallerArgumentExpression(nameof(value))] string property = "") =>
        Require(
            value >= min && value <= max,
            property,
            string.Create(CultureInfo.InvariantCulture, $"must be between {min} and {max}"));

    public static void RequirePositive(TimeSpan value, [CallerArgumentExpression(nameof(value))] string property = "") =>
        Require(value > TimeSpan.Zero, property, "must be longer than zero");

    public static void RequireNotNegative(TimeSpan value, [CallerArgumentExpression(nameof(value))] string property = "") =>
        Require(value >= TimeSpan.Zero, property, "must not be negative");

    /// <summary>Requires a duration between 1 ms and the given number of days.</summary>
    public static void RequirePositiveUpToDays(int maxDays, TimeSpan value, [CallerArgumentExpression(nameof(value))] string property = "") =>
        Require(
            value >= TimeSpan.FromMilliseconds(1) && value <= TimeSpan.FromDays(maxDays),
            property,
            string.Create(CultureInfo.InvariantCulture, $"must be between 1 ms and {maxDays} {(maxDays == 1 ? "day" : "days")}"));

    /// <summary>Requires a multiple of one millisecond, because the value becomes part of the group id with millisecond precision.</summary>
    public static void RequireWholeMilliseconds(TimeSpan value, [CallerArgumentExpression(nameof(value))] string property = "") =>
        Require(
            value.Ticks % TimeSpan.TicksPerMillisecond == 0,
            property,
            "must be a multiple of one millisecond, because it is part of the group's id");

    /// <summary>Requires a valid display name or null.</summary>
    public static void RequireValidName(string? name, string property) => Require(
        name is null || RecentNames.IsValidName(name), property, $"must have 1 to {RecentNames.MaxLength} characters, none of them invisible");
}
