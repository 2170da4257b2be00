using System.Globalization;

namespace Mosaik.Tests.Codecs;

/// <summary>The conversions that docs/upgrading.md recommends give the results of the casts of .NET 10.</summary>
public sealed class DecimalConversionTests
{
    [Theory]
    [InlineData(0.1, "0.1", "0.1"), InlineData(0.1 + 0.2, "0.3", "0.3"), InlineData(-19.99, "-19.99", "-19.99"), InlineData(1e-5, "0.00001", "0.00001")]
    [InlineData(1.0 / 3, "0.333333333333333", "0.3333333"), InlineData(123456789012345678d, "123456789012346000", "123456800000000000")]
    public void The_recipe_rounds_as_the_earlier_runtime_did(double number, string fromDouble, string fromFloat)
    {
        var culture = CultureInfo.InvariantCulture;
        var converted = decimal.Parse(number.ToString("G15", culture), NumberStyles.Float, culture);

        Assert.Equal(fromDouble, converted.ToString(culture)); // the text includes the scale, which a stored key has too
        Assert.Equal(fromFloat, decimal.Parse(((float)number).ToString("G7", culture), NumberStyles.Float, culture).ToString(culture));
        Assert.NotEqual(converted, (decimal)number);
    }
}
