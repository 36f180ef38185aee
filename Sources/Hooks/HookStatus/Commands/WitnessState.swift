/// Whether a held lock has a witness. The raw value is what `status` and the operator's page show.
enum WitnessState: String {
  case yes
  case no
  /// It has one, but that and the holder are both silent.
  case silent
}
