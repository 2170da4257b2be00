using System.ComponentModel;
using System.Globalization;

namespace Mosaik.Groups.Driver.Definitions;

/// <summary>Lets the .NET configuration binder read a <see cref="Safety"/>. Without a converter, the binder would ignore the setting.</summary>
internal sealed class SafetyConverter : TypeConverter
{
    public override bool CanConvertFrom(ITypeDescriptorContext? context, Type sourceType) => sourceType == typeof(string);

    public override object ConvertFrom(ITypeDescriptorContext? context, CultureInfo? culture, object value) =>
        Safety.TryParse((string)value) ?? throw new FormatException("The value must be Available, Majority:VOTERS or Majority:VOTERS:MEMBERS.");
}
