using System.Globalization;
using CsCheck;

namespace Mosaik.Tests;

/// <summary>
/// Checks a property on the same inputs in every run. CsCheck's own seed fixes only the first input.
/// <c>MOSAIK_PROPERTY_SEED</c> selects other inputs.
/// </summary>
internal static class SeededProperties
{
    private const int DefaultIterations = 100;

    private static readonly ulong Seed = ulong.Parse(Environment.GetEnvironmentVariable("MOSAIK_PROPERTY_SEED") ?? "1", CultureInfo.InvariantCulture);

    public static void ForAll<T>(this Gen<T> generator, Action<T> assert, long iterations = DefaultIterations)
    {
        var random = new PCG(1, Seed);
        for (var i = 0; i < iterations; i++)
        {
            var seed = random.ToString();
            var input = generator.Generate(random, null, out _);
            try
            {
                assert(input);
            }
            catch
            {
                // CsCheck repeats the failure, shrinks the input and throws.
                Check.Sample(generator, assert, seed: seed, iter: iterations, threads: 1);
                throw;
            }
        }
    }

    public static void ForAll<T>(this Gen<T> generator, Func<T, bool> holds, long iterations = DefaultIterations) =>
        generator.ForAll(input => Assert.True(holds(input)), iterations);

    public static void ForAll<T1, T2>(this Gen<(T1, T2)> generator, Action<T1, T2> assert, long iterations = DefaultIterations) =>
        generator.ForAll(input => assert(input.Item1, input.Item2), iterations);

    public static void ForAll<T1, T2>(this Gen<(T1, T2)> generator, Func<T1, T2, bool> holds, long iterations = DefaultIterations) =>
        generator.ForAll(input => holds(input.Item1, input.Item2), iterations);

    public static void ForAll<T1, T2, T3>(this Gen<(T1, T2, T3)> generator, Action<T1, T2, T3> assert, long iterations = DefaultIterations) =>
        generator.ForAll(input => assert(input.Item1, input.Item2, input.Item3), iterations);

    public static void ForAll<T1, T2, T3>(this Gen<(T1, T2, T3)> generator, Func<T1, T2, T3, bool> holds, long iterations = DefaultIterations) =>
        generator.ForAll(input => holds(input.Item1, input.Item2, input.Item3), iterations);

    public static void ForAll<T1, T2, T3, T4>(this Gen<(T1, T2, T3, T4)> generator, Func<T1, T2, T3, T4, bool> holds) =>
        generator.ForAll(input => holds(input.Item1, input.Item2, input.Item3, input.Item4));
}
